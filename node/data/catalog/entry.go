package catalog

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
)

// Entry is the content of a catalog object. Of Gallery, Definition, Version, DataKey and Head, only the field for the
// object's kind is set. The catalog defines its own types, so that a change to the API or the cluster state cannot
// change the stored format or add a secret to it.
type Entry struct {
	Time time.Time `json:"time,omitzero"` // of the cluster state from which it was written
	// Recovered is the time of the state from which the writer's generation was recovered, if it was.
	Recovered time.Time `json:"recovered,omitzero"`
	// History is the signed stamp of the writer's state (node/history). Only a head has it. Release 0.8.0 does not write it.
	History string `json:"history,omitempty"`
	// Changed is when the gallery, definition or version was last written. The sum in the entry's key does not cover it,
	// because releases up to 0.8.0 do not write it.
	Changed time.Time `json:"changed,omitzero"`

	Gallery    *Gallery    `json:"gallery,omitempty"`
	Definition *Definition `json:"definition,omitempty"`
	Version    *Version    `json:"version,omitempty"`
	DataKey    *DataKey    `json:"key,omitempty"`
	Head       *Head       `json:"head,omitempty"`
}

// Resource returns the common part of a gallery, definition or version, or nil for an entry of another kind.
func (e Entry) Resource() *Resource {
	switch {
	case e.Gallery != nil:
		return &e.Gallery.Resource
	case e.Definition != nil:
		return &e.Definition.Resource
	case e.Version != nil:
		return &e.Version.Resource
	}
	return nil
}

// DataKey is the data key of an encrypted domain, as the store's region has wrapped it.
type DataKey struct {
	KeyName string    `json:"keyName"`
	Wrapped string    `json:"wrapped"`
	Rotated time.Time `json:"rotated,omitzero"` // when it replaced an earlier one
}

// Resource holds what galleries, definitions and versions have in common.
type Resource struct {
	Subscription gallery.SubscriptionID `json:"subscription"`
	Name         string                 `json:"name"` // GALLERY, GALLERY/IMAGE or GALLERY/IMAGE/VERSION; an application is @APP
	Location     string                 `json:"location"`
	Tags         map[string]string      `json:"tags,omitempty"`
	Created      time.Time              `json:"created"`
}

// Gallery describes a gallery of which the store holds a version.
type Gallery struct {
	Resource
	ResourceGroup  string  `json:"resourceGroup"`
	Description    string  `json:"description,omitempty"`
	MaxStale       float64 `json:"maxStaleSeconds,omitempty"`
	SoftDeleteDays int     `json:"softDeleteDays,omitempty"` // 0: soft delete is off
}

// Definition describes an image or application of which the store holds a version.
type Definition struct {
	Resource
	OSType              string       `json:"osType"`
	OSState             string       `json:"osState,omitempty"`
	Generation          string       `json:"hyperVGeneration,omitempty"`
	Architecture        string       `json:"architecture,omitempty"`
	Publisher           string       `json:"publisher,omitempty"`
	Offer               string       `json:"offer,omitempty"`
	SKU                 string       `json:"sku,omitempty"`
	Description         string       `json:"description,omitempty"`
	EndOfLife           time.Time    `json:"endOfLifeDate,omitzero"`
	Features            []Feature    `json:"features,omitempty"`
	AllowUpdate         bool         `json:"allowUpdateImage,omitempty"`
	VCPUs               Bounds       `json:"recommendedVCPUs,omitzero"`
	Memory              Bounds       `json:"recommendedMemory,omitzero"`
	DisallowedDiskTypes []string     `json:"disallowedDiskTypes,omitempty"`
	PurchasePlan        PurchasePlan `json:"purchasePlan,omitzero"`
	EULA                string       `json:"eula,omitempty"`
	PrivacyURI          string       `json:"privacyStatementUri,omitempty"`
	ReleaseNoteURI      string       `json:"releaseNoteUri,omitempty"`

	DefaultEncryptionSet string    `json:"defaultEncryptionSet,omitempty"` // its name
	RequireEncryption    bool      `json:"requireEncryption,omitempty"`
	Actions              []Action  `json:"customActions,omitempty"`
	Channels             []Channel `json:"channels,omitempty"`
	// EncryptedDomains lists the encrypted domains of the definition's versions. A reader that lacks the key of one cannot
	// tell which version is the latest.
	EncryptedDomains []gallery.Domain `json:"encryptedDomains,omitempty"`
}

// Feature is a named property of an image definition.
type Feature struct {
	Name            string `json:"name"`
	Value           string `json:"value"`
	StartsAtVersion string `json:"startsAtVersion,omitempty"`
}

// Bounds is an inclusive range. A nil end is open.
type Bounds struct {
	Min *int32 `json:"min,omitempty"`
	Max *int32 `json:"max,omitempty"`
}

// PurchasePlan names a marketplace plan.
type PurchasePlan struct {
	Name      string `json:"name,omitempty"`
	Publisher string `json:"publisher,omitempty"`
	Product   string `json:"product,omitempty"`
}

// Action is a custom action of an application, with ARM's field names. Signatures cover it.
type Action struct {
	Name        string      `json:"name"`
	Script      string      `json:"script"`
	Description string      `json:"description,omitempty"`
	Parameters  []Parameter `json:"parameters,omitempty"`
}

// Parameter is an input of an Action.
type Parameter struct {
	Name         string `json:"name"`
	Type         string `json:"type,omitempty"`
	Required     bool   `json:"required,omitempty"`
	DefaultValue string `json:"defaultValue,omitempty"`
	Description  string `json:"description,omitempty"`
}

// Channel holds a channel's version numbers, from the current one to the oldest target of a rollback.
type Channel struct {
	Name        string                          `json:"name"`
	Versions    []string                        `json:"versions,omitempty"`
	Regional    map[gallery.RegionName][]string `json:"regions,omitempty"` // replaces Versions in a region
	RequiredKey string                          `json:"requiredKey,omitempty"`
	// RequiredChannel is the channel that must have served a version first.
	RequiredChannel string `json:"requiredChannel,omitempty"`
	// Moved is when the channel was created, or last set or rolled back.
	Moved time.Time `json:"moved,omitzero"`
}

// In returns the channel's version numbers in a region.
func (c Channel) In(region gallery.RegionName) []string {
	if versions, ok := c.Regional[region]; ok {
		return versions
	}
	return c.Versions
}

// Version describes a version of which the store holds a disk.
type Version struct {
	Resource
	Disks             []Disk      `json:"disks"` // the OS disk, and then by LUN
	Regions           []Region    `json:"regions,omitempty"`
	ExcludeFromLatest bool        `json:"excludeFromLatest,omitempty"`
	EndOfLife         time.Time   `json:"endOfLifeDate,omitzero"`
	BlockDeletion     bool        `json:"blockDeletionBeforeEndOfLife,omitempty"`
	EncryptionSet     string      `json:"encryptionSet,omitempty"` // the name of the first encrypted disk's set
	App               *App        `json:"application,omitempty"`
	Actions           []Action    `json:"customActions,omitempty"`
	Signatures        []Signature `json:"signatures,omitempty"`
	Revocation        *Revocation `json:"revocation,omitempty"`
	Deleted           time.Time   `json:"softDeleted,omitzero"`
	// RevocationUndone is the Raft index at which a revocation was last undone.
	RevocationUndone uint64 `json:"revocationUndone,omitempty"`
}

// Encrypted reports whether any disk is encrypted.
func (v *Version) Encrypted() bool {
	return slices.ContainsFunc(v.Disks, func(d Disk) bool { return d.Domain.Encrypted() })
}

// ExcludedIn reports whether latest skips the version in a region.
func (v *Version) ExcludedIn(region gallery.RegionName) bool {
	for _, r := range v.Regions {
		if r.Name == region && r.ExcludeFromLatest != nil {
			return *r.ExcludeFromLatest
		}
	}
	return v.ExcludeFromLatest
}

// Parent returns the name of the definition of a version, or of the gallery of a definition.
func (r Resource) Parent() string { return r.Name[:max(0, strings.LastIndexByte(r.Name, '/'))] }

// Disk is one disk of a version, or one file of an application.
type Disk struct {
	LUN         int               `json:"lun"`
	Size        int64             `json:"size"`
	Root        digest.Digest     `json:"root"`
	Domain      gallery.Domain    `json:"domain"`
	HostCaching string            `json:"hostCaching,omitempty"`
	SHA256      digest.Digest     `json:"sha256,omitzero"`
	Stores      []gallery.StoreID `json:"stores,omitempty"` // all that hold it, in any region
}

// SameContent reports whether two versions have the same disks at the same LUNs. Their domains may differ.
func SameContent(a, b []Disk) bool {
	return slices.EqualFunc(a, b, func(a, b Disk) bool { return a.LUN == b.LUN && a.Root == b.Root })
}

// Region is a target region of a version.
type Region struct {
	Name              gallery.RegionName `json:"name"`
	ExcludeFromLatest *bool              `json:"excludeFromLatest,omitempty"`
}

// App holds the scripts of an application version.
type App struct {
	Install          string `json:"install"`
	Remove           string `json:"remove"`
	Update           string `json:"update,omitempty"`
	PackageFile      string `json:"packageFileName,omitempty"`
	ConfigFile       string `json:"configFileName,omitempty"`
	RerunAfterReboot bool   `json:"rerunAfterReboot,omitempty"`
}

// Signature is a Sigstore bundle.
type Signature struct {
	SignedAs string          `json:"signedAs,omitempty"` // the GALLERY/IMAGE in its statement, unless that is the version's
	Bundle   json.RawMessage `json:"bundle"`
}

// Revocation says why and when a version was revoked.
type Revocation struct {
	Reason string    `json:"reason"`
	Time   time.Time `json:"time,omitzero"`
}
