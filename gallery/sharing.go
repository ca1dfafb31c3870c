package gallery

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/internal/lazyregexp"
)

// SharingMode is a gallery's sharingProfile.permissions.
type SharingMode string

// The sharing modes. Role assignments apply in all of them.
const (
	SharingPrivate   SharingMode = "Private"
	SharingGroups    SharingMode = "Groups" // direct sharing with subscriptions and tenants
	SharingCommunity SharingMode = "Community"
)

// Limits of direct sharing, per gallery.
const (
	MaxSharedSubscriptions = 30
	MaxSharedTenants       = 5
)

// ShareAction is the RBAC action that changing a gallery's sharing requires.
const ShareAction = "Microsoft.Compute/galleries/share/action"

const communityField = "properties.sharingProfile.communityGalleryInfo"

// Sharing says who may read a gallery's images without a role on it. The zero value is private.
type Sharing struct {
	Mode          SharingMode      `cbor:"1,keyasint,omitempty"` // empty if sharing was never configured
	Subscriptions []SubscriptionID `cbor:"2,keyasint,omitempty"`
	Tenants       []TenantID       `cbor:"3,keyasint,omitempty"`
	Community     CommunityInfo    `cbor:"4,keyasint,omitzero"`
	PublicName    string           `cbor:"5,keyasint,omitempty"`
	Public        bool             `cbor:"6,keyasint,omitempty"` // set by EnableCommunity
}

// CommunityInfo is what the publisher of a community gallery must state.
type CommunityInfo struct {
	PublisherURI     string `cbor:"1,keyasint" json:"publisherUri"`
	PublisherContact string `cbor:"2,keyasint" json:"publisherContact"`
	EULA             string `cbor:"3,keyasint" json:"eula"`
	Prefix           string `cbor:"4,keyasint" json:"publicNamePrefix"`
}

// Validate checks that all four values are present and well-formed.
func (c CommunityInfo) Validate() error {
	var f faults
	f.unless(len(c.Prefix) >= 5 && madeOf(c.Prefix, 16, ""), communityField+".publicNamePrefix",
		"%.40q must be 5 to 16 letters and digits", c.Prefix)
	f.unless(publisherEmail().MatchString(c.PublisherContact) && len(c.PublisherContact) <= 254,
		communityField+".publisherContact", "%.80q must be an e-mail address of at most 254 bytes", c.PublisherContact)
	f.unless(publisherURL().MatchString(c.PublisherURI) && len(c.PublisherURI) <= 2048, communityField+".publisherUri",
		"%.80q must be an http or https URL of at most 2048 bytes", c.PublisherURI)
	f.unless(strings.TrimSpace(c.EULA) != "", communityField+".eula", "the legal agreement, as text or URL, is required")
	f.text(communityField+".eula", c.EULA, MaxText)
	return f.err()
}

// These run in apply, so they must not change with the Go release as net/mail and net/url may.
var (
	publisherEmail = lazyregexp.New(`^[\pL\pN._%+'=-]+@[\pL\pN][\pL\pN.-]*$`)
	// The scheme is optional, as in Azure.
	publisherURL = lazyregexp.New(`^(?i:https?://)?[\pL\pN][\pL\pN._-]*(:\d{1,5})?([/?#][^\pC\pZ]*)?$`)
)

// Private reports whether the mode is neither Groups nor Community.
func (s Sharing) Private() bool { return s.Mode == "" || s.Mode == SharingPrivate }

// WithMode returns the sharing with another mode or publisher information. It adds no readers.
// guid completes the public name if the gallery needs one.
func (s Sharing) WithMode(mode SharingMode, info CommunityInfo, guid string) (Sharing, error) {
	if !s.Private() && mode != s.Mode {
		return s, &Error{
			Kind:    ErrImmutable,
			Field:   "properties.sharingProfile.permissions",
			Message: fmt.Sprintf("cannot change from %s to %s; reset the gallery's sharing first", s.Mode, mode),
		}
	}

	s.Mode = mode
	if mode != SharingCommunity {
		if info != (CommunityInfo{}) {
			return s, invalid(communityField, "requires the permissions Community, not %s", mode)
		}
		return s, nil
	}

	if err := info.Validate(); err != nil {
		return s, err
	}
	if s.PublicName == "" {
		s.PublicName = info.Prefix + "-" + guid
	} else if info.Prefix != s.Community.Prefix {
		return s, &Error{
			Kind:    ErrImmutable,
			Field:   communityField + ".publicNamePrefix",
			Message: fmt.Sprintf("the prefix is %q; reset the gallery's sharing to change it", s.Community.Prefix),
		}
	}
	s.Community = info
	return s, nil
}

// SharingOperation is the operationType of POST share.
type SharingOperation string

// The sharing operations.
const (
	ShareAdd             SharingOperation = "Add"
	ShareRemove          SharingOperation = "Remove"
	ShareReset           SharingOperation = "Reset"
	ShareEnableCommunity SharingOperation = "EnableCommunity"
)

// SharingUpdate changes who a gallery is shared with.
type SharingUpdate struct {
	Operation     SharingOperation `cbor:"1,keyasint"`
	Subscriptions []SubscriptionID `cbor:"2,keyasint,omitempty"`
	Tenants       []TenantID       `cbor:"3,keyasint,omitempty"`
	Community     CommunityInfo    `cbor:"4,keyasint,omitzero"` // for EnableCommunity; zero keeps the stored values
}

// Validate checks the form of the update. Recipients need not exist, so that it cannot be used to probe for them.
func (u *SharingUpdate) Validate() error {
	if err := checkRecipientCounts(len(u.Subscriptions), len(u.Tenants)); err != nil {
		return err
	}
	var f faults
	recipients := len(u.Subscriptions) + len(u.Tenants)
	switch u.Operation {
	case ShareAdd, ShareRemove:
		f.unless(recipients > 0, "groups", "%s needs at least one subscription or tenant", u.Operation)
	case ShareReset, ShareEnableCommunity:
		f.unless(recipients == 0, "groups", "%s takes no subscriptions or tenants", u.Operation)
	default:
		f.add("operationType", "%.40q must be Add, Remove, Reset or EnableCommunity", u.Operation)
	}
	f.unless(u.Operation == ShareEnableCommunity || u.Community == CommunityInfo{},
		"communityGalleryInfo", "applies only to EnableCommunity")
	for _, id := range u.Subscriptions {
		f.unless(ValidID(string(id)), "groups", "subscription id %.40q must be a UUID", id)
	}
	for _, id := range u.Tenants {
		f.unless(ValidID(string(id)), "groups", "tenant id %.40q must be a UUID", id)
	}
	return f.err()
}

func checkRecipientCounts(subscriptions, tenants int) error {
	if subscriptions <= MaxSharedSubscriptions && tenants <= MaxSharedTenants {
		return nil
	}
	return invalid("groups", "a gallery can be shared with at most %d subscriptions and %d tenants, not %d and %d",
		MaxSharedSubscriptions, MaxSharedTenants, subscriptions, tenants)
}

// Apply returns the sharing after a valid update. Add and EnableCommunity also convert a private gallery.
func (s Sharing) Apply(u SharingUpdate, guid string) (Sharing, error) {
	switch {
	case u.Operation == ShareReset:
		return Sharing{Mode: SharingPrivate}, nil
	case !s.Private() && (s.Mode == SharingCommunity) != (u.Operation == ShareEnableCommunity):
		return s, &Error{
			Kind:  ErrNotAllowed,
			Field: "operationType",
			Message: fmt.Sprintf(
				"%s does not apply to a gallery with the permissions %s; reset its sharing first", u.Operation, s.Mode),
		}
	case u.Operation == ShareAdd:
		s.Mode = SharingGroups
		s.Subscriptions = withIDs(s.Subscriptions, u.Subscriptions)
		s.Tenants = withIDs(s.Tenants, u.Tenants)
		return s, checkRecipientCounts(len(s.Subscriptions), len(s.Tenants))
	case u.Operation == ShareRemove:
		s.Subscriptions, s.Tenants = withoutIDs(s.Subscriptions, u.Subscriptions), withoutIDs(s.Tenants, u.Tenants)
		return s, nil
	}

	if u.Community == (CommunityInfo{}) {
		if s.Private() {
			return s, &Error{
				Kind:    ErrNotAllowed,
				Field:   "operationType",
				Message: "the gallery is private; first set its permissions to Community, with the publisher information",
			}
		}
		u.Community = s.Community
	}
	s.Public = true
	return s.WithMode(SharingCommunity, u.Community, guid)
}

func withIDs[ID ~string](ids, added []ID) []ID {
	all := slices.Concat(ids, added)
	slices.Sort(all)
	return slices.Compact(all)
}

func withoutIDs[ID ~string](ids, removed []ID) (rest []ID) {
	for _, id := range ids {
		if !slices.Contains(removed, id) {
			rest = append(rest, id)
		}
	}
	return rest
}

// Limits of reports about community images.
const (
	MaxReportsPerVersion   = 50
	MaxReportsPerPrincipal = 100
	MaxViolationDetails    = 1024 // bytes
)

// Violation is a policy violation, as a consumer reports it or an operator confirms it.
type Violation struct {
	Category string    `cbor:"1,keyasint"`
	Details  string    `cbor:"2,keyasint"`
	By       string    `cbor:"3,keyasint,omitempty"`
	Time     time.Time `cbor:"4,keyasint,omitzero"`
}

// Validate checks the category, which is one of Azure's, and the details.
func (v *Violation) Validate() error {
	var f faults
	f.oneOf("category", v.Category, "ImageFlaggedUnsafe", "CopyrightValidation", "IpTheft", "Other")
	f.unless(strings.TrimSpace(v.Details) != "", "details", "a description of the problem is required")
	f.text("details", v.Details, MaxViolationDetails)
	return f.err()
}

// Moderation holds the open reports, the quarantine and the revocation of one version number. It outlives the version and
// the gallery's sharing, so that deleting and restoring, or sharing again, does not lift a quarantine. A revocation
// ends when the version can no longer be restored.
type Moderation struct {
	Version    VersionRef  `cbor:"1,keyasint"`
	PublicID   string      `cbor:"2,keyasint"`
	Reports    []Violation `cbor:"3,keyasint,omitempty"` // at most one per principal
	Quarantine *Violation  `cbor:"4,keyasint,omitempty"`
	Revocation *Revocation `cbor:"5,keyasint,omitempty" since:"11"`
	// RevocationUndone is the index of the last undo. It lets a host tell an undo from a revocation that a restore lost.
	RevocationUndone uint64 `cbor:"6,keyasint,omitempty" since:"12"`
}

// Reported reports whether the version has open reports or is quarantined.
func (m *Moderation) Reported() bool { return len(m.Reports) > 0 || m.Quarantine != nil }
