package v1

import "time"

// Limit is a bandwidth limit. It applies between two regions (from and to), to all that leaves a region or node (from,
// fromNode), or to all that arrives at one (to, toNode). Bytes are counted as on a network interface.
type Limit struct {
	From           string    `json:"from,omitempty"`
	To             string    `json:"to,omitempty"`
	FromNode       string    `json:"fromNode,omitempty"`
	ToNode         string    `json:"toNode,omitempty"`
	BytesPerSecond int64     `json:"bytesPerSecond"`
	Rate           string    `json:"rate"` // human-readable: "12.5 MB/s"
	Updated        time.Time `json:"updated,omitzero"`
	By             string    `json:"by,omitempty"`
}

// LimitRequest sets a limit.
type LimitRequest struct {
	From     string `json:"from,omitempty"`
	To       string `json:"to,omitempty"`
	FromNode string `json:"fromNode,omitempty"`
	ToNode   string `json:"toNode,omitempty"`
	Rate     string `json:"rate"` // digits and a unit: 100Mbit/s, 12.5MB/s, 10MiB/s
}

// Distance is the link cost between two regions, in a unit of the operator's choice.
type Distance struct {
	A        string    `json:"a"`
	B        string    `json:"b"`
	Distance uint32    `json:"distance"`
	Updated  time.Time `json:"updated,omitzero"`
	By       string    `json:"by,omitempty"`
}

// DistanceRequest sets the link cost between two regions, in both directions.
type DistanceRequest struct {
	A        string `json:"a"`
	B        string `json:"b"`
	Distance uint32 `json:"distance"` // 1 to 1,000,000
}

// PauseRequest names the regions in which a version's replication is paused or resumed. An empty list means all.
type PauseRequest struct {
	Regions []string `json:"regions,omitempty"`
}

// Steered is the number of replicas that a request has paused or resumed.
type Steered struct {
	Replicas int `json:"replicas"`
}

// Pause records when and by whom a replication was paused.
type Pause struct {
	Since time.Time `json:"since"`
	By    string    `json:"by,omitempty"`

	WholeRegion bool `json:"wholeRegion,omitempty"` // resuming a single version does not end it
}

// ReplicaSource is a source of a running replication.
type ReplicaSource struct {
	Name     string  `json:"name"`
	Bytes    int64   `json:"bytes"` // received from it
	Rate     float64 `json:"bytesPerSecond,omitempty"`
	InFlight int     `json:"inFlight,omitempty"` // requests
	Failed   string  `json:"failed,omitempty"`   // why it is no longer used
}
