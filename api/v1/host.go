package v1

import "time"

// The states of a host, and of each name that it follows. A host has the first state in this list that applies.
const (
	HostNew      = "new"      // its agent has never made contact
	HostOffline  = "offline"  // no recent contact; the rest is its last report
	HostFailed   = "failed"   // it failed to install the wanted version or to withdraw a revoked one, or cannot get it
	HostUpdating = "updating" // it does not have the wanted version yet, or there is none
	HostReady    = "ready"    // the wanted version is current, and no revoked version is offered
)

// HostRetired is the state of a name that a host no longer follows, unless it has a revoked version to withdraw.
const HostRetired = "retired"

// Host is a machine whose agent installs images. It belongs to a subscription.
type Host struct {
	Name    string            `json:"name"`
	Scope   []string          `json:"scope"`            // what its credential reads: GALLERY or GALLERY/IMAGE
	Lapsed  []string          `json:"lapsed,omitempty"` // entries of Scope whose resource was deleted or is no longer shared
	Labels  map[string]string `json:"labels,omitempty"`
	Created time.Time         `json:"created,omitzero"`
	ETag    string            `json:"etag,omitempty"` // of the scope, the labels and the credential

	// LastContactUncertain means that there may have been contacts after LastContact, as after a change of leader.
	LastContactUncertain bool `json:"lastContactUncertain,omitempty"`

	State       string      `json:"state"`
	LastContact time.Time   `json:"lastContact,omitzero"`
	Region      string      `json:"region,omitempty"`     // in which its names are resolved
	ServedFrom  string      `json:"servedFrom,omitempty"` // set once it has used only other regions' nodes for 10 minutes
	Hostname    string      `json:"hostname,omitempty"`
	Agent       string      `json:"agent,omitempty"`
	OldAgent    bool        `json:"oldAgent,omitempty"` // Agent is older than the release before the node's; the host is still served
	Platform    string      `json:"platform,omitempty"`
	Duplicate   bool        `json:"duplicate,omitempty"` // several agents have used its credential recently
	Images      []HostImage `json:"images,omitempty"`

	Pins map[string]string `json:"pins,omitempty"` // versions by GALLERY/IMAGE

	// Lists omit these four.
	Events     []HostEvent `json:"events,omitempty"`     // the last 12, newest first
	Addresses  []string    `json:"addresses,omitempty"`  // at which it reaches the cluster, in place of the nodes'
	TrustedCAs []string    `json:"trustedCAs,omitempty"` // the first digits of the SHA-256 of each CA that its agent trusts
	// OtherCAs says what the agent trusts besides TrustedCAs: none, system (the system's trust store), more (further CAs of
	// its file) or unknown (its file's CAs are not reported, and may include a retired one).
	OtherCAs string `json:"otherCAs,omitempty"`

	// Only the response that creates or rotates the credential has these two.
	Token string        `json:"token,omitempty"`
	Nodes []NodeAddress `json:"nodes,omitempty"` // for the host's file, starting with those of its region
}

// HostImage is an agent's report on one name, with what the cluster knows about it.
type HostImage struct {
	ImageReport
	State string `json:"state"` // failed, updating, ready or retired, also for an offline host
	// Wanted is the version that was released for the host's region: a channel's newest unrevoked entry, even if it has
	// not arrived there, or what latest resolves to. A pin or a rollout replaces it.
	Wanted   string   `json:"wanted,omitempty"`
	Obstacle string   `json:"obstacle,omitempty"` // what keeps the host from getting a release, unknown to its agent
	Revoked  []string `json:"revoked,omitempty"`  // held versions that are revoked, and that the host has not withdrawn
	Pinned   bool     `json:"pinned,omitempty"`   // Wanted is the host's pin
	Wave     int      `json:"wave,omitempty"`     // of the channel's active rollout, from 1, once that wave has started
	Halted   bool     `json:"halted,omitempty"`   // Current is the version of a halted rollout
	// Unreleased means that the host waits because nothing is released for it, as when its channel does not exist.
	Unreleased bool `json:"unreleased,omitempty"`
	// AwaitsRollout is the version of an active rollout that is not released to the host yet.
	AwaitsRollout string `json:"awaitsRollout,omitempty"`
}

// HostEvent is a change on a host.
type HostEvent struct {
	Time    time.Time `json:"time"`
	Kind    string    `json:"kind"` // online, offline, switched, failed, withdrew, pinned, unpinned or retried
	Follow  string    `json:"follow,omitempty"`
	Version string    `json:"version,omitempty"`
	Error   string    `json:"error,omitempty"` // shortened to 200 bytes
}

// HostPinRequest pins a host.
type HostPinRequest struct {
	Version string `json:"version"`
}

// HostRequest creates a host.
type HostRequest struct {
	Name   string            `json:"name"`
	Scope  []string          `json:"scope"`
	Labels map[string]string `json:"labels,omitempty"`

	Addresses []string `json:"addresses,omitempty"` // as in Host
	// Region applies unless the host's file sets one, or starts with a node of another region that is not the first of
	// Addresses. Default: the region of the node at the first of Addresses, if any.
	Region string `json:"region,omitempty"`
}

// HostPatch changes the fields that are present.
type HostPatch struct {
	Scope  *[]string          `json:"scope,omitempty"`
	Labels *map[string]string `json:"labels,omitempty"`
	Rotate bool               `json:"rotate,omitempty"` // replace the credential

	Addresses *[]string `json:"addresses,omitempty"` // as in Host; an empty list selects the nodes'
}

// HostQuery selects hosts. All fields are optional.
type HostQuery struct {
	// Image is GALLERY, GALLERY/IMAGE, GALLERY/IMAGE/NUMBER for the hosts that hold that version, or GALLERY/IMAGE/CHANNEL
	// for those that follow that channel or latest. Hosts then have only the matching reports. Except for a number, it
	// also selects the new hosts that have it in their scope.
	Image  string
	Labels map[string]string // all must match
	State  string            // a state, "revoked", "duplicate", "pinned" or "away"
	Search string            // part of the name
	After  string            // HostList.Next of the previous page
	Limit  int               // default 100, at most 1000
}

// HostList is a page of hosts, sorted by name. A page with large reports has fewer hosts than the limit.
type HostList struct {
	Value  []Host     `json:"value"`
	Next   string     `json:"next,omitempty"`
	Counts HostCounts `json:"counts"` // of all pages, before HostQuery.State is applied
}

// HostCounts counts hosts by state. For a query about an image, the state is that of the matching names.
type HostCounts struct {
	Total    int `json:"total"` // the sum of the next five
	New      int `json:"new"`
	Offline  int `json:"offline"`
	Failed   int `json:"failed"`
	Updating int `json:"updating"`
	Ready    int `json:"ready"`

	OfflineReady int `json:"offlineReady"` // offline hosts that had the wanted version at their last report
	Revoked      int `json:"revoked"`      // hosts that hold a revoked version and have not withdrawn it
	Duplicate    int `json:"duplicate"`
	Pinned       int `json:"pinned,omitempty"` // a Rollout leaves them out of Total
	Away         int `json:"away,omitempty"`   // online hosts that have Host.ServedFrom
	// AwaitingRollout counts the ready hosts that have HostImage.AwaitsRollout. A Rollout counts them as updating.
	AwaitingRollout int `json:"awaitingRollout,omitempty"`
}

// Rollout is the progress of the hosts that follow one channel, or latest.
type Rollout struct {
	Follow   string         `json:"follow"`           // GALLERY/IMAGE/CHANNEL
	Wanted   []string       `json:"wanted,omitempty"` // several during a rollout by region
	Counts   HostCounts     `json:"counts"`
	Versions map[string]int `json:"versions,omitempty"` // hosts by current version

	// ByWanted counts the hosts that should have each version of Wanted. New hosts are in none, and neither are those in
	// whose region the name has no version. Hosts that follow latest count as updating for a higher version that is still
	// being replicated to their region. During a WaveRollout, all unpinned hosts count for its version.
	ByWanted map[string]HostCounts `json:"byWanted,omitempty"`
	Regions  map[string]string     `json:"regions,omitempty"` // the version of Wanted for each region that has hosts
	Waves    *ActiveRollout        `json:"waves,omitempty"`
	// UndoneRollout is the version of a rollout that was aborted after the channel's last move, unless a revocation did that.
	UndoneRollout string `json:"undoneRollout,omitempty"`
}

// Holders counts the hosts that hold a version or an image, including those of other subscriptions and tenants.
type Holders struct {
	Hosts   int `json:"hosts"`
	Current int `json:"current"` // those on which it is current
	Offline int `json:"offline"` // those that are offline
	// Failed counts the owner's hosts for which the version is released and that fail to get it. They need not hold it.
	Failed int `json:"failed,omitempty"`
	Pinned int `json:"pinned,omitempty"` // hosts that are pinned to the version, unless it is revoked
	// Passed counts the owner's hosts on which the version has passed a check: now, or when a rollout of it stopped.
	Passed  int    `json:"passed,omitempty"`
	Warning string `json:"warning,omitempty"` // what speaks against releasing the version
}

// The values of Host.OtherCAs.
const (
	OtherCAsNone    = "none"
	OtherCAsSystem  = "system"
	OtherCAsMore    = "more"
	OtherCAsUnknown = "unknown"
)
