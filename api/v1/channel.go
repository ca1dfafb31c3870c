package v1

import "time"

// Channel is a movable name for a version, such as stable.
type Channel struct {
	Gallery     string          `json:"gallery"`
	Image       string          `json:"image"`
	Name        string          `json:"name"`
	Regions     []ChannelRegion `json:"regions"`
	RequiredKey string          `json:"requiredKey,omitempty"` // PEM public key that must have signed a version
	Updated     time.Time       `json:"updated,omitzero"`
	ETag        string          `json:"etag,omitempty"`

	RequiredChannel string `json:"requiredChannel,omitempty"` // the channel that must have served a version first

	Rollout *ActiveRollout `json:"rollout,omitempty"`
	// AbortedRollout is the version whose rollout the channel's last move or rollback has aborted.
	AbortedRollout string `json:"abortedRollout,omitempty"`
	// UndoneRollout is the version of a rollout that was aborted after the channel's last move. A rollback then needs If-Match.
	UndoneRollout string `json:"undoneRollout,omitempty"`
}

// ChannelRegion is where a channel stands in one region.
type ChannelRegion struct {
	Name     string `json:"name"`
	Version  string `json:"version,omitempty"`  // what the region serves; absent if nothing
	Pending  string `json:"pending,omitempty"`  // a newer move that takes effect once that version is complete in the region
	Previous string `json:"previous,omitempty"` // what the region would serve without Version
	// NotTargeted means that Pending is not being replicated to the region.
	NotTargeted bool `json:"notTargeted,omitempty"`
	// Revoked is the version that was set last, if it is revoked. A rollback only takes it off the channel.
	Revoked string `json:"revoked,omitempty"`
}

// ChannelRequest creates or moves a channel. With If-None-Match and a RequiredKey, which may be empty, it can create a
// channel that has no version yet.
type ChannelRequest struct {
	Version     string   `json:"version,omitempty"`     // a number; may be absent if only a requirement changes
	Regions     []string `json:"regions,omitempty"`     // default: all
	RequiredKey *string  `json:"requiredKey,omitempty"` // PEM public key; empty removes it, absent keeps it
	// RequiredChannel must have served each version first. Empty removes it, and absent keeps it.
	RequiredChannel *string `json:"requiredChannel,omitempty"`
	Reason          string  `json:"reason,omitempty"` // one line of up to 256 bytes, for the history and the activity log
}

// ChannelRollback moves a channel back.
type ChannelRollback struct {
	Regions []string `json:"regions,omitempty"` // default: wherever the version that was set last is on top
	Reason  string   `json:"reason,omitempty"`  // one line of up to 256 bytes, for the history and the activity log
}

// ChannelMove is one item of a channel's history. With the parameter rollouts=true, the history also has the actions start,
// halt and abort, for the rollouts that were halted or aborted. Those have not moved the channel.
type ChannelMove struct {
	Action  string    `json:"action"`            // set, rollback, revoke or unrevoke
	Version string    `json:"version"`           // for rollback and revoke, the version that was left
	Regions []string  `json:"regions,omitempty"` // absent: all
	Time    time.Time `json:"time"`
	By      string    `json:"by,omitempty"` // a principal's id, or the name of an operator token
	ByName  string    `json:"byName,omitempty"`
	Reason  string    `json:"reason,omitempty"`
	Cause   string    `json:"cause,omitempty"` // of a halt or an abort, such as failures, deadline or request
}

// VersionChannel is a channel that resolves to a version.
type VersionChannel struct {
	Name    string   `json:"name"`
	Regions []string `json:"regions"`
}

// Revocation says why a version cannot be read. A request has only the reason.
type Revocation struct {
	Reason string    `json:"reason"`
	By     string    `json:"by,omitempty"`
	ByName string    `json:"byName,omitempty"`
	Time   time.Time `json:"time,omitzero"`
}

// Warning describes a consequence of a change. Without a code, "latest" or a channel no longer resolves in some regions.
type Warning struct {
	Alias   string   `json:"alias"` // latest, or the channel's name; empty with a code
	Regions []string `json:"regions"`
	Message string   `json:"message"`
	Code    string   `json:"code,omitempty"`
}

// The codes of a Warning. More may be added.
const (
	WarningSharedStore  = "SharedStore" // several replicas of a version are in one store
	WarningNoSpace      = "NoSpace"
	WarningRegionPaused = "RegionPaused"
	WarningLocked       = "Locked"
)

// Fallback is the version that "latest" or a channel would return to in some regions, without its present one.
type Fallback struct {
	Alias   string   `json:"alias"`
	Version string   `json:"version"`
	Regions []string `json:"regions"`
	Warning string   `json:"warning,omitempty"` // set if the version's rollout is unfinished or has failed
}
