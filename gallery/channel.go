package gallery

import (
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Limits of channels and revocations.
const (
	MaxChannelName      = 63
	MaxChannels         = 32   // per definition
	MaxChannelHistory   = 100  // moves; older ones remain in the activity log
	MaxChannelDepth     = 20   // versions that a region remembers for rollbacks, including the current one
	MaxChannelKey       = 8192 // bytes of PEM
	MaxRevocationReason = 1024 // bytes
	MaxReleaseReason    = 256  // bytes
)

// ChannelName is the name of a channel. It is also valid as an OCI tag and as part of a file name.
type ChannelName string

var channelNamePattern = regexp.MustCompile(`^[a-z]([a-z0-9-]*[a-z0-9])?$`)

// ParseChannelName checks the name of a channel.
func ParseChannelName(s string) (ChannelName, error) {
	if len(s) > MaxChannelName || !channelNamePattern.MatchString(s) || s == "latest" {
		return "", invalid("channel", "%.80q must be 1 to %d lowercase letters, digits and '-', start with a letter, "+
			"not end with '-', and not be \"latest\"", s, MaxChannelName)
	}
	return ChannelName(s), nil
}

// CheckRequiredChannel checks the name of the channel that another one requires. It may be empty.
func CheckRequiredChannel(of, required ChannelName) error {
	if required == "" {
		return nil
	}
	_, err := ParseChannelName(string(required))
	var f faults
	f.unless(err == nil, "requiredChannel", "%.80q must be the name of another channel of the definition, such as staging", required)
	f.unless(required != of, "requiredChannel", "a channel cannot require itself; name another one, such as staging")
	return f.err()
}

// ChannelScope returns the id at which roles apply to one channel, given the id of its definition.
func ChannelScope(definition string, name ChannelName) string {
	return definition + "/channels/" + string(name)
}

// Channel is a movable name for a version of an image or application.
//
// Each region has a stack of versions, newest first. It serves the first one that is complete there and not withheld,
// so replication and revocation take effect without a write to this row.
type Channel struct {
	Image ImageRef    `cbor:"1,keyasint"`
	Name  ChannelName `cbor:"2,keyasint"`
	// Default is the stack of the regions that Regional does not list.
	Default  []ChannelEntry `cbor:"3,keyasint,omitempty"`
	Regional []ChannelStack `cbor:"4,keyasint,omitempty"` // ordered by region
	History  []ChannelMove  `cbor:"5,keyasint,omitempty"` // newest first
	// RequiredKey is the PEM public key that must have signed a version before the channel moves to it.
	RequiredKey string    `cbor:"6,keyasint,omitempty"`
	ETag        uint64    `cbor:"7,keyasint"`
	Created     time.Time `cbor:"8,keyasint,omitzero"`
	Updated     time.Time `cbor:"9,keyasint,omitzero"`
	UpdatedBy   string    `cbor:"10,keyasint,omitempty"`
	// RequiredChannel must have served a version, and not rolled it back, before the channel moves to it.
	RequiredChannel ChannelName `cbor:"11,keyasint,omitempty" since:"20"`
}

// ChannelEntry is a version on a stack. The version exists: deleting it removes its entries.
type ChannelEntry struct {
	Version Version `cbor:"1,keyasint"`
	Index   uint64  `cbor:"2,keyasint"` // of the Raft entry that pushed it
}

// ChannelStack is the stack of a region that was moved separately.
type ChannelStack struct {
	Region  RegionName     `cbor:"1,keyasint"`
	Entries []ChannelEntry `cbor:"2,keyasint,omitempty"`
}

// ChannelAction specifies what a ChannelMove did with its version.
type ChannelAction string

// The actions in a channel's history.
const (
	ChannelActionSet      ChannelAction = "set"      // moved to the version
	ChannelActionRollback ChannelAction = "rollback" // moved away from the version
	ChannelActionRevoke   ChannelAction = "revoke"   // the version was revoked while on the channel
	ChannelActionUnrevoke ChannelAction = "unrevoke" // the version returned to the channel
)

// The actions in Rollout.Setbacks. None of them has moved the channel.
const (
	ChannelActionStart ChannelAction = "start" // a rollout of the version started, which was later halted or aborted
	ChannelActionHalt  ChannelAction = "halt"
	ChannelActionAbort ChannelAction = "abort"
)

// ChannelMove is one item of a channel's history.
type ChannelMove struct {
	Action  ChannelAction `cbor:"1,keyasint"`
	Version Version       `cbor:"2,keyasint"`
	Regions []RegionName  `cbor:"3,keyasint,omitempty"` // empty: all
	Time    time.Time     `cbor:"4,keyasint"`
	By      string        `cbor:"5,keyasint,omitempty"` // a principal's id, or the name of an operator token
	// ByName is the caller's name at that time, so it outlives the principal.
	ByName string `cbor:"6,keyasint,omitempty" since:"20"`
	Reason string `cbor:"7,keyasint,omitempty" since:"20"`
	// Rollout and Cause are set only in Rollout.Setbacks.
	Rollout uint64       `cbor:"8,keyasint,omitempty" since:"20"`
	Cause   RolloutCause `cbor:"9,keyasint,omitempty" since:"20"`
}

// Stack returns the versions that a region considers, newest first.
func (c *Channel) Stack(region RegionName) []ChannelEntry {
	if i := slices.IndexFunc(c.Regional, func(s ChannelStack) bool { return s.Region == region }); i >= 0 {
		return c.Regional[i].Entries
	}
	return c.Default
}

// String returns gallery/image/channel.
func (c *Channel) String() string { return c.Image.String() + "/" + string(c.Name) }

// Selector is the last part of gallery/image/SELECTOR: a version number, a channel, or "latest" (the zero value).
type Selector struct {
	Number  *Version
	Channel ChannelName
}

// ParseSelector reads a version number, "latest" or a channel name. Case is ignored, as in ARM ids.
func ParseSelector(s string) (Selector, error) {
	if number, err := ParseVersion(s); err == nil {
		return Selector{Number: &number}, nil
	}
	if strings.EqualFold(s, "latest") {
		return Selector{}, nil
	}
	if name, err := ParseChannelName(strings.ToLower(s)); err == nil {
		return Selector{Channel: name}, nil
	}
	return Selector{}, invalid("version", ruleVersion+"; or latest, or the name of a channel")
}

// String returns what ParseSelector reads.
func (s Selector) String() string {
	switch {
	case s.Number != nil:
		return s.Number.String()
	case s.Channel != "":
		return string(s.Channel)
	}
	return "latest"
}

// Alias is "latest" or a channel, together with some regions.
type Alias struct {
	Selector Selector
	Regions  []RegionName
}

// Revocation is an owner's decision that nobody may read a version.
type Revocation struct {
	Reason string    `cbor:"1,keyasint"`
	By     string    `cbor:"2,keyasint,omitempty"`
	Time   time.Time `cbor:"3,keyasint,omitzero"`
}

// CheckRevocationReason checks the text that readers of a revoked version see.
func CheckRevocationReason(reason string) error {
	var f faults
	f.unless(strings.TrimSpace(reason) != "", "reason", "required; readers of the version will see it")
	f.reason(reason, MaxRevocationReason)
	return f.err()
}

// CheckReleaseReason checks the optional reason of a move, a rollback or a rollout.
func CheckReleaseReason(reason string) error {
	var f faults
	f.reason(reason, MaxReleaseReason)
	return f.err()
}

func (f *faults) reason(reason string, limit int) {
	f.text("reason", reason, limit)
	f.unless(!strings.ContainsFunc(reason, unicode.IsControl), "reason", "must be one line without control characters")
}

// Numbered reports whether the reference names a version by its number, and not by "latest" or a channel.
func (r SharedRef) Numbered() bool {
	_, err := ParseVersion(r.Version)
	return err == nil
}

// MaxSignatures is the number of signatures that one version can have.
const MaxSignatures = 8

// Signature is a Sigstore bundle that is attached to a version. It lasts until the version is purged.
// The cluster checks that it is about the version, but only the holder of a public key can tell who made it.
type Signature struct {
	Version VersionRef `cbor:"1,keyasint"`
	ID      string     `cbor:"2,keyasint"` // derived from the signature's value
	// SignedAs is the GALLERY/IMAGE in the statement, in lowercase. It is empty for the version's own name.
	SignedAs  string    `cbor:"3,keyasint,omitempty"`
	Key       string    `cbor:"4,keyasint,omitempty"` // the bundle's key hint
	Bundle    []byte    `cbor:"5,keyasint"`
	Created   time.Time `cbor:"6,keyasint,omitzero"`
	CreatedBy string    `cbor:"7,keyasint,omitempty"`
}
