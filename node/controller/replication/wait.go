package replication

import (
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/node/status"
)

// waitReason says why a replica does not start.
type waitReason int

const (
	noWait waitReason = iota
	waitSlot
	waitMemory
	waitSource
	waitStalled
	waitStore
	waitSpace
	waitReindex
	waitFirstReplica
	waitNewerRelease
	waitMeasurement
	waitSharedData
	waitWithdrawn
	waitPriority
	waitOtherNode
)

// wait is a replica that does not start.
type wait struct {
	key       gallery.ReplicaKey
	reason    waitReason
	link      gallery.RegionName // its best source, if it has any
	behind    int                // for waitSlot: the running and waiting replicas before it on that link
	slowStore bool               // for waitSlot: the jobs before it wait for its store
}

// describe returns the wait as status shows it. It names no other version, which may be another tenant's.
func (w wait) describe() status.Wait {
	out := status.Wait{Key: status.Key{Disk: string(w.key.Disk), Slot: w.key.Slot}, Step: status.StepSlot}
	from := " from " + string(w.link)
	if w.link == w.key.Region {
		from = " inside the region"
	}

	switch w.reason {
	case waitSlot:
		out.Note = "behind " + printable.Count(w.behind, "transfer") + from
		if w.slowStore {
			out.Note += ", " + status.NoteSlowStore
		}
	case waitMemory:
		out.Note = "other transfers use all of the node's buffers"
	case waitSource:
		out.Step = status.StepSource
		if w.link != "" {
			out.Note = string(w.link) + " does not respond"
		}
	case waitStalled:
		out.Step = status.StepSource
		out.Note = "transfers" + from + " make no progress"
	case waitStore:
		out.Step = status.StepStore
		out.Note = "the node cannot use the store"
	case waitSpace:
		out.Step = status.StepStore
		out.Note = "other transfers need the store's free space"
	case waitReindex:
		out.Step = status.StepStore
		out.Note = status.NoteReindex
	case waitFirstReplica:
		out.Note = "after the region's first replica, to copy it locally"
	case waitNewerRelease:
		out.Note = "after a newer release"
	case waitMeasurement:
		out.Note = "checking whether another build shares its data"
	case waitSharedData:
		out.Note = "after another build that shares its data"
	case waitWithdrawn:
		out.Note = "revoked or deleted, so other transfers go first"
	case waitPriority:
		out.Note = "higher priorities use the inbound limit"
	case waitOtherNode:
		out.Note = "left to another node of the region"
		out.Tentative = true
	}
	return out
}
