package gallery

import (
	"slices"
	"strings"
	"time"
)

// Limits of a host's report. Lengths are in bytes.
const (
	MaxHostImages   = 32
	MaxHostVersions = 16 // for each image
	MaxHostFollow   = 400
	MaxHostPatterns = 2048 // all together
	MaxHostError    = 512
	MaxHostText     = 128 // any other text
)

// HostStatus is what the cluster knows about a host's agent. A host that has never made contact has none.
type HostStatus struct {
	Host   HostRef `cbor:"1,keyasint"`
	Online bool    `cbor:"2,keyasint,omitempty"`
	// Contact is the last contact as of the last change of this row. Heartbeats do not update it.
	Contact time.Time   `cbor:"3,keyasint,omitzero"`
	Agent   HostAgent   `cbor:"4,keyasint"`
	Images  []HostImage `cbor:"5,keyasint,omitempty"`
	Events  []HostEvent `cbor:"6,keyasint,omitempty" since:"13"` // newest first
}

// MaxHostEvents is the number of events that a host keeps.
const MaxHostEvents = 12

// HostEvent is a change on a host.
type HostEvent struct {
	Time    time.Time `cbor:"1,keyasint"`
	Kind    string    `cbor:"2,keyasint"` // online, offline, switched, failed, withdrew, pinned, unpinned or retried
	Follow  string    `cbor:"3,keyasint,omitempty"`
	Version string    `cbor:"4,keyasint,omitempty"`
	Error   string    `cbor:"5,keyasint,omitempty"`
}

// HostAgent describes the agent that sent a host's report.
type HostAgent struct {
	Machine   string     `cbor:"1,keyasint,omitempty"`
	Session   string     `cbor:"2,keyasint,omitempty"`
	Sequence  uint64     `cbor:"3,keyasint,omitempty"` // orders the reports of a session
	Hostname  string     `cbor:"4,keyasint,omitempty"`
	Version   string     `cbor:"5,keyasint,omitempty"`
	Platform  string     `cbor:"6,keyasint,omitempty"`
	Region    RegionName `cbor:"7,keyasint,omitempty"` // in which it resolves names
	Duplicate bool       `cbor:"8,keyasint,omitempty"` // several agents use the credential
	Once      bool       `cbor:"9,keyasint,omitempty"` // it exits after each run

	// Addresses and CAs are short digests of those that it knows, separated by spaces.
	Addresses string `cbor:"10,keyasint,omitempty" since:"13"`
	CAs       string `cbor:"11,keyasint,omitempty" since:"13"`
	Learns    bool   `cbor:"12,keyasint,omitempty" since:"13"` // it learns them from the cluster, unlike an agent of 0.4.0
	Retry     uint64 `cbor:"13,keyasint,omitempty" since:"13"` // the last Host.Retry that it has acted on
	// Patterns are the names GALLERY/*/CHANNEL that it follows, separated by spaces.
	Patterns string `cbor:"14,keyasint,omitempty" since:"13"`
	// ServedFrom is the region of the node that the agent uses, if that is not the host's own region. The leader stores
	// it only once this has lasted for some time, so a short failover does not show.
	ServedFrom RegionName `cbor:"15,keyasint,omitempty" since:"14"`
}

// HostImage is an agent's report on one name that it follows. All but Source is untrusted.
type HostImage struct {
	Follow    string        `cbor:"1,keyasint"`
	Driver    string        `cbor:"2,keyasint,omitempty"`
	Current   string        `cbor:"3,keyasint,omitempty"`
	Versions  []HeldVersion `cbor:"4,keyasint,omitempty"`
	Target    string        `cbor:"5,keyasint,omitempty"`
	Error     string        `cbor:"6,keyasint,omitempty"`
	LastError string        `cbor:"7,keyasint,omitempty"`
	ErrorTime time.Time     `cbor:"8,keyasint,omitzero"`
	// Retired marks a name that the host no longer follows, but still holds versions of.
	Retired bool `cbor:"9,keyasint,omitempty" since:"13"`
	// Source is the gallery that a shared name referred to while the host could read it. The leader sets it.
	Source GalleryRef `cbor:"10,keyasint,omitzero" since:"13"`
	// Window is the host's download window, while the download of Target waits for it.
	Window string `cbor:"11,keyasint,omitempty" since:"13"`

	// These are as in v1.ImageReport. Agents up to 0.5.0 leave them empty.
	ErrorCode      string `cbor:"12,keyasint,omitempty" since:"14"`
	Check          string `cbor:"13,keyasint,omitempty" since:"14"`
	CurrentContent string `cbor:"14,keyasint,omitempty" since:"14"`
	TargetContent  string `cbor:"15,keyasint,omitempty" since:"14"`
}

// The values of HostImage.Check.
const (
	HostCheckNone       = "none"
	HostCheckConfigured = "configured" // it has not run on the current version
	HostCheckPassed     = "passed"     // by the current version
)

// HeldVersion is a version that is installed on a host.
type HeldVersion struct {
	Version   string `cbor:"1,keyasint"`
	Root      string `cbor:"2,keyasint,omitempty"` // of the OS disk
	Withdrawn bool   `cbor:"3,keyasint,omitempty"`
}

// SplitFollow splits GALLERY/IMAGE/SELECTOR. Missing parts are empty.
func SplitFollow(follow string) (gallery string, image ImageName, selector string) {
	gallery, rest, _ := strings.Cut(follow, "/")
	name, selector, _ := strings.Cut(rest, "/")
	return gallery, ImageName(name), selector
}

// Validate checks the limits.
func (a *HostAgent) Validate() error {
	var f faults
	for _, text := range []string{a.Machine, a.Session, a.Hostname, a.Version, a.Platform, string(a.Region), string(a.ServedFrom)} {
		f.text("agent", text, MaxHostText)
	}
	f.text("agent", a.Addresses+a.CAs, maxHostKnown)
	f.text("patterns", a.Patterns, MaxHostPatterns)
	return f.err()
}

// Validate checks the limits.
func (i *HostImage) Validate() error {
	if len(i.Versions) > MaxHostVersions {
		return invalid("versions", "at most %d for each image, got %d", MaxHostVersions, len(i.Versions))
	}
	var f faults
	f.text("follow", i.Follow, MaxHostFollow)
	f.text("driver", i.Driver, MaxHostText)
	f.text("current", i.Current, MaxHostText)
	f.text("target", i.Target, MaxHostText)
	f.text("window", i.Window, MaxHostText)
	f.text("codes", i.ErrorCode+i.Check+i.CurrentContent+i.TargetContent, MaxHostText)
	f.text("error", i.Error, MaxHostError)
	f.text("lastError", i.LastError, MaxHostError)
	year := i.ErrorTime.UTC().Year()
	f.unless(year >= 1 && year <= 9999, "errorTime", "must be in the years 1 to 9999") // others cannot be decoded
	for _, v := range i.Versions {
		f.text("versions.version", v.Version, MaxHostText)
		f.text("versions.root", v.Root, MaxHostText)
	}
	return f.err()
}

// Is reports whether this is a version with the given number and OS disk. An unknown root matches any.
func (h HeldVersion) Is(version, root string) bool {
	return h.Version == version && (h.Root == "" || root == "" || h.Root == root)
}

// CurrentVersion returns the current version with its root. It is zero if there is none.
func (i *HostImage) CurrentVersion() HeldVersion {
	if at := slices.IndexFunc(i.Versions, func(h HeldVersion) bool { return h.Version == i.Current }); at >= 0 {
		return i.Versions[at]
	}
	return HeldVersion{Version: i.Current}
}

// Held returns the versions on the host, including a current one that the report does not list.
func (i *HostImage) Held() []HeldVersion {
	if current := i.CurrentVersion(); i.Current != "" && !slices.Contains(i.Versions, current) {
		return append(slices.Clip(i.Versions), current)
	}
	return i.Versions
}

// Holds reports whether the host holds a version.
func (i *HostImage) Holds(version, root string) bool {
	return slices.ContainsFunc(i.Held(), func(h HeldVersion) bool { return h.Is(version, root) })
}
