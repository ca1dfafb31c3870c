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
)

const timeLayout = "20060102t150405z"

var fileName = regexp.MustCompile(`^loggia-([0-9a-f]{8})-(\d{8}t\d{6}z)-(\d+)-([0-9a-f]{8})\.backup$`)

// file is a backup. Its name holds all that the schedule needs, so the schedule survives restarts and is shared by
// the nodes that write to one destination.
type file struct {
	cluster  string // the start of its id
	time     time.Time
	index    uint64
	topology string
}

func (f file) name() string {
	return fmt.Sprintf("loggia-%s-%s-%d-%s.backup", f.cluster, f.time.UTC().Format(timeLayout), f.index, f.topology)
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
		if f := (file{cluster, written, index, m[4]}); f.name() == name {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(a, b file) int { return cmp.Or(cmp.Compare(a.index, b.index), a.time.Compare(b.time)) })
	return files
}

// topologyOf hashes what a restore must know about the machines. Tenants cannot change it, so they cannot push older
// backups out.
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
