package client

import (
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
	"loggia/transfer/pull"
)

// pendingChunks tracks which of the requested chunks have arrived. It ignores any others that a node sends.
type pendingChunks struct {
	want []pull.Want
	came idmap.Map[bool]
}

func newPendingChunks(want []pull.Want) *pendingChunks {
	o := &pendingChunks{want: want}
	for _, w := range want {
		for _, id := range w.IDs {
			o.came.Place(id)
		}
	}
	return o
}

// received records the chunks of an accepted frame, and reports whether any of them was still pending.
func (o *pendingChunks) received(refs []chunk.Ref) (isNew bool) {
	for _, ref := range refs {
		if came := o.came.Find(ref.ID); came != nil && !*came {
			*came, isNew = true, true
		}
	}
	return isNew
}

// rest returns the chunks that have not arrived, in the order of the request.
func (o *pendingChunks) rest() (rest []pull.Want) {
	for _, w := range o.want {
		w.IDs = slices.DeleteFunc(slices.Clone(w.IDs), func(id chunk.ID) bool { return *o.came.Find(id) })
		if len(w.IDs) > 0 {
			rest = append(rest, w)
		}
	}
	return rest
}
