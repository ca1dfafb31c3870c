package collect

// Phase is a step of a collection.
type Phase string

// The phases, in the order in which they first occur. Some of them recur.
const (
	Marking       Phase = "Marking"       // counts disks
	Assigning     Phase = "Assigning"     // counts segments, in up to 6 passes
	Defragmenting Phase = "Defragmenting" // counts current disks
	Compacting    Phase = "Compacting"    // counts segments
	Listing       Phase = "Listing"       // counts objects; the total is an estimate
	Verifying     Phase = "Verifying"     // reads other copies of what is to be deleted; counts objects, and then segments
	Indexing      Phase = "Indexing"      // writes segments; has no count
	Deleting      Phase = "Deleting"      // counts keys
)

// Progress describes a running collection.
type Progress struct {
	Phase       Phase
	Done, Total int64
}

func (r *Run) progress(phase Phase, done, total int) {
	if r.Progress != nil {
		r.Progress(Progress{phase, int64(done), int64(max(done, total))})
	}
}
