package resource

import (
	"fmt"
	"strings"

	"loggia/api/v1"
	"loggia/gallery"
)

// Version is a version with its disks and replication status.
type Version struct {
	gallery.ImageVersion
	Contents     []gallery.Disk // in the order of Disks
	Regions      []gallery.RegionStatus
	Provisioning gallery.ProvisioningState
	Quarantine   *gallery.Violation
	Replaceable  bool // see Write.Replaces
	Downloads    gallery.Downloads
	Revocation   *gallery.Revocation
	Aliases      []gallery.Alias // that resolve to the version
	LostAliases  []gallery.Alias // after a change: those that it left without a version
	Placement    []v1.Warning    // after a change: about the replicas that it added

	CreatedByName, RevokedByName string // of principals that still exist

	RevocationUndone   uint64
	UnconfirmedRegions []gallery.RegionName // after a revocation: those that may not know of it
	Holders            *v1.Holders          // after a revocation, if any host holds it
	AbortedRollouts    []string             // after a revocation, the channels whose rollouts it has ended
	FallbackWarnings   []string             // after a revocation
	FailedRollout      gallery.ChannelName  // on which its rollout has failed
	SkippedByLatest    bool                 // its rollout has failed, so latest prefers any other version
}

type Snapshot struct {
	gallery.Snapshot
	Content gallery.Disk
}

type Operation struct {
	gallery.Operation
	Regions []gallery.RegionStatus // of the version that it waits for
	Note    string                 // what it waits for, in words
	Result  []byte                 // JSON result of an action, once Succeeded
}

// Source is the content of a version or snapshot that the caller may build a new resource from.
type Source struct {
	Disks      []gallery.VersionDisk
	Foreign    bool // it belongs to another tenant, so the bytes must be copied
	OSType     string
	Generation string
	// Known has the traits that are facts. OSType and Generation may be mere defaults.
	Known Traits
	// Encrypted disks can only be the source of another encrypted version.
	Encrypted bool

	ExportDisabled bool // by the export policy of a snapshot or managed disk
}

type ChannelRef struct {
	Image gallery.ImageRef
	Name  gallery.ChannelName
}

// String writes gallery/image/channel.
func (r ChannelRef) String() string { return r.Image.String() + "/" + string(r.Name) }

// Warnings describes the aliases that a change leaves without a version.
func Warnings(lost []gallery.Alias) (warnings []v1.Warning) {
	for _, alias := range lost {
		w := v1.Warning{Alias: alias.Selector.String()}
		for _, region := range alias.Regions {
			w.Regions = append(w.Regions, string(region))
		}
		missing := "a latest version"
		if alias.Selector.Channel != "" {
			missing = "a version on channel " + w.Alias
		}
		w.Message = fmt.Sprintf("this change leaves %s without %s", strings.Join(w.Regions, ", "), missing)
		warnings = append(warnings, w)
	}
	return warnings
}

// EncryptionSet is an encryption set with the data keys that it wraps.
type EncryptionSet struct {
	gallery.EncryptionSet
	DataKeys []DataKey
}

// DataKey is a region's copy of the data key of the set Owner.
type DataKey struct {
	gallery.RegionKey
	Owner gallery.EncryptionSetRef
}

// Feed is a feed with the progress of its digests.
type Feed struct {
	gallery.Feed
	Secret              string // empty unless the caller requested this feed and may share its gallery
	SimplestreamsSecret string // set together with Secret
	Versions, Pending   int
	Failure             string
}

// Principal is a principal with the name of its external issuer, if it has one.
type Principal struct {
	gallery.Principal
	IssuerName string
	Members    []gallery.Principal // the direct ones of a group that is read alone
}

// Token is an access token with the reason why it is refused, which is empty if it works.
type Token struct {
	gallery.AccessToken
	Obstacle string
}

// Assignment is a role assignment with the names of what it refers to. A name that is unknown or hidden is empty.
type Assignment struct {
	gallery.RoleAssignment
	PrincipalName, RoleName string
}

// RegionAccess is a request for a restricted region with the name of its subscription.
type RegionAccess struct {
	gallery.RegionAccess
	SubscriptionName string
}

// Traits say what an OS disk needs in order to boot. An empty one is unknown.
type Traits struct{ OSType, OSState, Generation, Architecture string }

// TraitsOf returns what a definition promises of its versions.
func TraitsOf(i *gallery.Image) Traits {
	return Traits{i.OSType, i.OSState, i.HyperVGeneration, i.Architecture}
}

// Contradiction returns the first trait that t and other both know and that differs. Its name is empty if there is none.
func (t Traits) Contradiction(other Traits) (name, value, otherValue string) {
	for _, trait := range [][3]string{{"OS type", t.OSType, other.OSType}, {"OS state", t.OSState, other.OSState},
		{"generation", t.Generation, other.Generation}, {"architecture", t.Architecture, other.Architecture}} {
		if trait[1] != "" && trait[2] != "" && trait[1] != trait[2] {
			return trait[0], trait[1], trait[2]
		}
	}
	return "", "", ""
}
