package backup

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

const timeLayout = "20060102t150405z"

var fileName = regexp.MustCompile(`^loggia-([0-9a-f]{8})-(\d{8}t\d{6}z)-(\d+)-([0-9a-f]{8})` +
	`(?:\.backup|-([0-9a-f]{8})-([0-9a-f]{16})\.backup\.age)$`)

// file is a backup. Its name holds all that the schedule needs, so the schedule survives restarts and is shared by
// the nodes that write to one destination.
type file struct {
	cluster  string // the start of its id
	time     time.Time
	index    uint64
	topology string

	// These are empty for a plain backup.
	recipients string // the fingerprint of the public keys
	checksum   string // of the encrypted bytes, by which a node without a private key detects damage
}

func (f file) encrypted() bool { return f.recipients != "" }

func (f file) name() string {
	stem := fmt.Sprintf("loggia-%s-%s-%d-%s", f.cluster, f.time.UTC().Format(timeLayout), f.index, f.topology)
	if f.encrypted() {
		return fmt.Sprintf("%s-%s-%s.backup.age", stem, f.recipients, f.checksum)
	}
	return stem + ".backup"
}

// filesOf returns the backups of a cluster, oldest first. The Raft index orders them, because clocks can jump.
func filesOf(cluster string, names []string) (files []file) {
	for _, name := range names {
		m := fileName.FindStringSubmatch(name)
		if m == nil || m[1] != cluster {
			continue
		}
		// If either is invalid, the name does not survive the round trip.
		written, _ := time.Parse(timeLayout, m[2])
		index, _ := strconv.ParseUint(m[3], 10, 64)
		if f := (file{cluster, written, index, m[4], m[5], m[6]}); f.name() == name {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(a, b file) int { return cmp.Or(cmp.Compare(a.index, b.index), a.time.Compare(b.time)) })
	return files
}

// topologyOf hashes what a restore must know about the machines. Tenants cannot change it, so the backups that follow
// its changes need no rate limit.
func topologyOf(v *state.View) string {
	h := sha256.New()
	fmt.Fprintln(h, v.Cluster().Generation, v.Cluster().CACert)
	for _, n := range v.Nodes("") {
		fmt.Fprintln(h, n.ID)
	}
	for _, r := range v.Regions() {
		fmt.Fprintln(h, r.Name)
	}
	for _, s := range v.Stores("") {
		fmt.Fprintln(h, s.ID, s.Draining && len(v.ReplicasOfStore(s.ID)) == 0)
	}
	return fmt.Sprintf("%.4x", h.Sum(nil))
}

// rotation decides which backups to delete.
type rotation struct {
	keep     int
	interval time.Duration
	// recovered is the Raft index at which the last recovery or restore began its log. Earlier backups have lower ones.
	recovered uint64
	// held means that the operator has not yet accepted that recovery, and may need any earlier backup.
	held bool
}

func rotationOf(v *state.View, keep int, interval time.Duration) rotation {
	hold := v.ExpiryHold()
	return rotation{keep, interval, v.Cluster().Generation, hold != nil && hold.Reason == gallery.HoldRecovery}
}

// inUse reports whether f may be the current backup of a node that shares the destination, but has other recipients than
// own. That node would replace the file at once if it were deleted, and delete this node's in turn.
func (r rotation) inUse(f, own file, all []file) bool {
	later := all[slices.Index(all, f)+1:]
	superseded := slices.ContainsFunc(later, func(other file) bool { return other.recipients == f.recipients })
	return f.recipients != own.recipients && !superseded && own.time.Sub(f.time).Abs() < r.interval
}

// surplus returns the files beyond keep, given all files oldest first. It first takes those that follow a kept one by
// less than the interval, so that a burst of changes does not shorten the history, and then the oldest.
func (r rotation) surplus(files []file) (surplus []file) {
	if r.held {
		files = slices.DeleteFunc(slices.Clone(files), func(f file) bool { return f.index < r.recovered })
	}
	excess := len(files) - r.keep
	var kept []file
	for i, f := range files {
		last := i == len(files)-1 || f.index < r.recovered && files[i+1].index >= r.recovered // overall, or before the recovery
		if len(surplus) < excess && !last && i > 0 && f.time.Sub(kept[len(kept)-1].time).Abs() < r.interval {
			surplus = append(surplus, f)
		} else {
			kept = append(kept, f)
		}
	}
	return append(surplus, kept[:max(0, len(kept)-r.keep)]...)
}
