package client

import (
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
	"loggia/transfer/pull"
)

// owed is a request for chunks, and which of them have come. It holds only what was asked for, whatever a node sends.
type owed struct {
	want []pull.Want
	came idmap.Map[bool]
}

func owe(want []pull.Want) *owed {
	o := &owed{want: want}
	for _, w := range want {
		for _, id := range w.IDs {
			o.came.Place(id)
		}
	}
	return o
}

// settle notes that a frame with these chunks was taken, and says whether any of them was still owed.
func (o *owed) settle(refs []chunk.Ref) (news bool) {
	for _, ref := range refs {
		if came := o.came.Find(ref.ID); came != nil && !*came {
			*came, news = true, true
		}
	}
	return news
}

// rest is what has not come, in the order in which it was wanted.
func (o *owed) rest() (rest []pull.Want) {
	for _, w := range o.want {
		w.IDs = slices.DeleteFunc(slices.Clone(w.IDs), func(id chunk.ID) bool { return *o.came.Find(id) })
		if len(w.IDs) > 0 {
			rest = append(rest, w)
		}
	}
	return rest
}
