package command

import (
	"fmt"
	"time"
	"unicode/utf8"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

const (
	KindClusterInit          Kind = 10
	KindClusterSetVersion    Kind = 11
	KindClusterSetGeneration Kind = 12
	KindClusterSetCollection Kind = 13
	KindClusterSetKeys       Kind = 240
	KindSecretsReplace       Kind = 241
	KindExpiryHold           Kind = 420
	KindExpiryResume         Kind = 421
	KindDownloadHold         Kind = 620
	KindEvidenceDismiss      Kind = 760
)

var clusterDefs = []Def{
	declare[ClusterInit, gallery.Cluster]("cluster.init", feature.Initial, byLeader),
	declare[ClusterSetVersion, noValue]("cluster.setVersion", feature.Initial, byLeader),
	declare[ClusterSetGeneration, noValue]("cluster.setGeneration", feature.Initial, byLeader),
	declare[ClusterSetCollection, noValue]("cluster.setCollection", feature.GarbageCollection, byUser),
	declare[ClusterSetKeys, noValue]("cluster.setKeys", feature.KeyRotation, byUser),
	declare[SecretsReplace, noValue]("cluster.replaceSecrets", feature.NewSecrets, byUser),
	declare[ExpiryHold, noValue]("expiry.hold", feature.ExpiryHold, byUser),
	declare[ExpiryResume, noValue]("expiry.resume", feature.ExpiryHold, byUser),
	declare[DownloadHold, noValue]("cluster.holdDownloads", feature.DownloadHold, byUser),
	declare[EvidenceDismiss, noValue]("cluster.dismissEvidence", feature.EvidenceDismissal, byUser),
}

// ClusterInit bootstraps the cluster. It fails with ErrConflict if that has already happened. Its result is the
// *gallery.Cluster.
type ClusterInit struct {
	Cluster gallery.Cluster `cbor:"1,keyasint"` // apply sets Created; Version 0 means 1
}

// ClusterSetVersion raises the cluster version, once every member supports the new one. It cannot lower it.
type ClusterSetVersion struct {
	Version uint32 `cbor:"1,keyasint"`
}

// ClusterSetGeneration raises the cluster's generation after a recovery (C8). From cluster version 3 on, it turns
// garbage collection off. From version 9 on, it also marks every repository for reindexing.
type ClusterSetGeneration struct {
	Generation uint64 `cbor:"1,keyasint"`
	// From is the last index of the recovered state. Apply adds it to gallery.Cluster.Lineage.
	From uint64 `cbor:"2,keyasint,omitempty" since:"16"`
}

// ClusterSetCollection turns garbage collection on or off in all regions.
type ClusterSetCollection struct {
	Off bool `cbor:"1,keyasint,omitempty"`
}

func (*ClusterSetCollection) Kind() Kind { return KindClusterSetCollection }

func (*ClusterSetCollection) Check() error { return nil }

func (*ClusterInit) Kind() Kind          { return KindClusterInit }
func (*ClusterSetVersion) Kind() Kind    { return KindClusterSetVersion }
func (*ClusterSetGeneration) Kind() Kind { return KindClusterSetGeneration }

func (c *ClusterInit) Check() error { return c.Cluster.Validate() }

func (c *ClusterSetVersion) Check() error { return positive("version", uint64(c.Version)) }

func (c *ClusterSetGeneration) Check() error { return positive("generation", c.Generation) }

func (c *ClusterSetCollection) Action(Resolver) Action {
	return clusterTarget("collections", "all").action("switch")
}

// ClusterSetKeys records one step of a key rotation. It fails with ErrConflict unless Keys.Serial is the next one.
type ClusterSetKeys struct {
	Keys gallery.ClusterKeys `cbor:"1,keyasint"`
}

func (*ClusterSetKeys) Kind() Kind { return KindClusterSetKeys }

func (c *ClusterSetKeys) Check() error { return c.Keys.Validate() }

// Action names the command's target and verb.
func (*ClusterSetKeys) Action(Resolver) Action { return clusterTarget("keys", "all").action("rotate") }

// SecretsReplace installs keys that are sealed with a new cluster secret, and removes what the old secret or a node's disk
// grants: operator tokens, join tokens, signing keys, download URLs and running deployments. Locks do not apply. Only a
// recovery that leaves a single node uses it.
type SecretsReplace struct {
	Keys   gallery.ClusterKeys `cbor:"1,keyasint"`
	Former digest.Digest       `cbor:"2,keyasint"` // apply adds it to gallery.Cluster.FormerSecrets
}

func (*SecretsReplace) Kind() Kind { return KindSecretsReplace }

func (c *SecretsReplace) Check() error { return c.Keys.Validate() }

func (*SecretsReplace) Action(Resolver) Action { return clusterTarget("keys", "all").action("replace") }

// DownloadHold sets or clears gallery.Cluster.DownloadsHeld, which blocks all downloads after a recovery until an
// operator has repeated the lost revocations.
type DownloadHold struct {
	Held bool `cbor:"1,keyasint,omitempty"`
}

func (*DownloadHold) Kind() Kind { return KindDownloadHold }

func (*DownloadHold) Check() error { return nil }

func (c *DownloadHold) Action(Resolver) Action {
	if c.Held {
		return clusterTarget("downloads", "all").action("hold")
	}
	return clusterTarget("downloads", "all").action("resume")
}

// EvidenceDismiss records that an operator has given up the catalog entries from before the last recovery in some
// stores. It adds the stores to gallery.Cluster.Dismissed, and ignores those that the cluster does not have.
type EvidenceDismiss struct {
	Stores []gallery.StoreID `cbor:"1,keyasint"`
}

func (*EvidenceDismiss) Kind() Kind { return KindEvidenceDismiss }

func (c *EvidenceDismiss) Check() error {
	if len(c.Stores) > MaxListed {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "stores", Message: fmt.Sprintf("at most %d", MaxListed)}
	}
	return nil
}

func (*EvidenceDismiss) Action(Resolver) Action {
	return clusterTarget("takeover", "all").action("dismiss")
}

// ExpiryHold sets a gallery.ExpiryHold. An existing hold keeps its reason.
type ExpiryHold struct {
	Reason gallery.HoldReason `cbor:"1,keyasint"`
	Detail string             `cbor:"2,keyasint,omitempty"`
}

// ExpiryResume releases the hold, if there is one, and sets the state's time. It is the only command that can move that
// time back. Deadlines that were set while the clock was wrong move back with it.
type ExpiryResume struct {
	Time time.Time `cbor:"1,keyasint"` // the leader's system time, which an operator has confirmed
}

func (*ExpiryHold) Kind() Kind   { return KindExpiryHold }
func (*ExpiryResume) Kind() Kind { return KindExpiryResume }

func (c *ExpiryHold) Check() error {
	if c.Reason != gallery.HoldClock && c.Reason != gallery.HoldOperator {
		return invalid("reason", "%.40q must be clock or operator", c.Reason)
	}
	if len(c.Detail) > gallery.MaxHoldDetail || !utf8.ValidString(c.Detail) {
		return invalid("reason", "must be UTF-8 text of at most %d bytes", gallery.MaxHoldDetail)
	}
	return nil
}

func (c *ExpiryResume) Check() error {
	if c.Time.Unix() <= 0 || c.Time.After(maxTime) {
		return invalid("time", "%s must be between the years 1970 and 9000", c.Time)
	}
	return nil
}

func (*ExpiryHold) Action(Resolver) Action { return clusterTarget("expiry", "all").action("hold") }

func (*ExpiryResume) Action(Resolver) Action { return clusterTarget("expiry", "all").action("resume") }
