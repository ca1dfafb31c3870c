package v1

import "time"

// The limits of an AgentReport. A node truncates text, and refuses a report with too many items.
const (
	MaxReportImages   = 32
	MaxReportVersions = 16  // for each image
	MaxReportError    = 512 // bytes
	MaxReportText     = 128 // bytes in any other text, except Follow
	MaxSyncUnlisted   = 500 // in AgentSync.Unlisted
	MaxSyncMatches    = 96  // for each pattern in AgentSyncResult.Matches
)

// AgentSync is an agent's only request of its own: a heartbeat, its complete report and a wait for changes.
type AgentSync struct {
	Report AgentReport `json:"report"`
	// Cursor is that of the previous response. If it is still current, the node holds the request until it changes or
	// WaitSeconds pass.
	Cursor      string `json:"cursor,omitempty"`
	WaitSeconds int    `json:"waitSeconds,omitempty"` // a node may wait less, and waits at most 45 s
	// Unlisted are held versions that exceed the report's limits. The result says which are revoked. They are not stored.
	Unlisted []RevokedVersion `json:"unlisted,omitempty"`
	// WantOffers asks for AgentSyncResult.Offers.
	WantOffers bool `json:"wantOffers,omitempty"`
}

// AgentSyncResult tells an agent whether to look up its names again.
type AgentSyncResult struct {
	Host string `json:"host"`
	// Cursor changes when something may give the agent work: what a followed name resolves to, the signatures of that
	// version, the revocation of a held version, Matches or Retry. It is the same on all nodes of a region.
	Cursor    string `json:"cursor"`
	Duplicate bool   `json:"duplicate,omitempty"` // another agent uses the credential too
	// NoLeader is set if the node knows no leader, so that it may lack a release and cannot pass the report on.
	NoLeader bool `json:"noLeader,omitempty"`
	// CutOff is set if the node hears from the leader but cannot connect to it, so that it cannot pass the report on,
	// while another node of its region is healthy. The agent should switch if it can reach a better node.
	CutOff bool `json:"cutOff,omitempty"`
	// Pending tells an agent that runs once that the cluster state does not show its report yet.
	Pending bool `json:"pending,omitempty"`
	// Connection is set if the report has one.
	Connection *Connection `json:"connection,omitempty"`
	// Revoked lists the report's held versions that are revoked, or were when they were deleted.
	Revoked []RevokedVersion `json:"revoked,omitempty"`
	// Matches has the names of the images that each of the report's patterns matches in the host's scope. A list that is cut
	// short still has those that the report follows.
	Matches map[string][]string `json:"matches,omitempty"`
	// Retry changes when an operator asks the agent to end its backoff. A restore can lower it.
	Retry uint64 `json:"retry,omitempty"`
	// Offers may be set if the cursor differs from the request's, and a leader has confirmed the node's state since the
	// request arrived. The agent must look up a name that has none. Position is that of the state behind the result.
	Offers   []Offer  `json:"offers,omitempty"`
	Position Position `json:"position,omitzero"`
}

// Offer is what a host's lookups of a followed name would return.
type Offer struct {
	Follow     string      `json:"follow"`
	Region     string      `json:"region"`
	Version    Version     `json:"version,omitzero"`
	Image      Image       `json:"image,omitzero"`
	Signatures []Signature `json:"signatures,omitempty"`
	Error      *Error      `json:"error,omitempty"` // instead of those three, if the name has no usable version
	// Held means that the version's rollout has stopped. The agent may download and check it, but must not switch to it.
	Held bool `json:"held,omitempty"`
}

// RevokedVersion is a revoked version, as a report named it.
type RevokedVersion struct {
	Follow  string `json:"follow"`
	Version string `json:"version"`
	Root    string `json:"root,omitempty"`
}

// AgentReport is all that an agent says about its host.
type AgentReport struct {
	Machine  string `json:"machine"`  // stable across restarts of the agent
	Session  string `json:"session"`  // random for each process
	Sequence uint64 `json:"sequence"` // grows with each change within a session, since requests may overtake each other
	// Once marks an agent that exits after each run. Its host is offline after 150 minutes without contact instead of 3.
	Once bool `json:"once,omitempty"`
	// Connection is set by agents that learn the cluster's addresses and CAs.
	Connection *KnownConnection `json:"connection,omitempty"`

	Hostname string        `json:"hostname,omitempty"`
	Agent    string        `json:"agent,omitempty"`    // Loggia's version
	Platform string        `json:"platform,omitempty"` // such as linux/amd64
	Region   string        `json:"region,omitempty"`   // in which it resolves names; default: the last reported, or the node's
	Images   []ImageReport `json:"images,omitempty"`
	// RetiredImages count towards MaxReportImages.
	RetiredImages []ImageReport `json:"retiredImages,omitempty"`
	// Patterns are up to MaxReportImages names of the form GALLERY/*/CHANNEL. One that has an error or no match is also in
	// Images, or in Overflow if Images is full.
	Patterns []string     `json:"patterns,omitempty"`
	Overflow *ImageReport `json:"overflow,omitempty"`
	Retry    uint64       `json:"retry,omitempty"` // the last AgentSyncResult.Retry that the agent has acted on
}

// ImageReport is the state of one followed name. It holds no progress, so it changes only a few times in an update.
type ImageReport struct {
	Follow   string        `json:"follow"` // GALLERY/IMAGE/CHANNEL or GALLERY/IMAGE/latest
	Driver   string        `json:"driver"`
	Current  string        `json:"current,omitempty"`
	Versions []HeldVersion `json:"versions,omitempty"` // including the current one
	Target   string        `json:"target,omitempty"`   // the version that it is installing, or failed to install
	// Error is set while the work fails, and ErrorTime is when it first did. LastError outlives a later success.
	Error     string    `json:"error,omitempty"`
	LastError string    `json:"lastError,omitempty"`
	ErrorTime time.Time `json:"errorTime,omitzero"`
	// Retired marks a name that was removed from the agent's file. The host no longer follows it, but still holds versions.
	Retired bool `json:"retired,omitempty"`
	// Window is the host's download window, such as "01:00-05:00 CET", while the download of Target waits for it.
	Window string `json:"window,omitempty"`

	// Agents up to 0.5.0 omit the rest.
	ErrorCode string `json:"errorCode,omitempty"` // of Error: check, signature or other
	Check     string `json:"check,omitempty"`     // none, configured, or passed if Current has passed it
	// CurrentContent and TargetContent are digests of the roots of all disks of those versions.
	CurrentContent string `json:"currentContent,omitempty"`
	TargetContent  string `json:"targetContent,omitempty"`
}

// The values of ImageReport.ErrorCode.
const (
	ReportErrorCheck     = "check"
	ReportErrorSignature = "signature"
	ReportErrorOther     = "other"
)

// HeldVersion is a version that is installed on a host.
type HeldVersion struct {
	Version   string `json:"version"`
	Root      string `json:"root,omitempty"`      // of the OS disk; a deleted version's number can be used again
	Withdrawn bool   `json:"withdrawn,omitempty"` // revoked, and blocked as far as the platform allows
}
