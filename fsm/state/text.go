package state

import (
	"slices"

	"loggia/fsm/command"
	"loggia/gallery"
)

// From cluster version feature.UnhashedText, the hash omits the messages that apply writes into rows, so that releases
// may word them differently. To reword one, keep its old text for entries below that version.

// The message of an operation whose data did not arrive in time, and its text below feature.UnhashedText.
const (
	DataTimeoutMessage       = "the data did not arrive within 24h0m0s"
	LegacyDataTimeoutMessage = "after 24h0m0s its bytes are not here"
)

// withoutText returns a row without its messages. Codes and reasons stay. Each table that is handled here must also be
// listed in setOmitText.
func withoutText(row any) any {
	switch row := row.(type) {
	case *gallery.Operation:
		out := *row
		out.Message = ""
		out.Details = slices.Clone(row.Details)
		for i := range out.Details {
			out.Details[i].Message = ""
		}
		return &out
	case *gallery.Replica:
		out := *row
		out.LastError = ""
		return &out
	case *gallery.Store:
		out := *row
		if out.Unserved != "" {
			out.Unserved = "-" // apply depends on whether it is set
		}
		return &out
	case *Request:
		switch command.Kind(row.Kind) {
		case command.KindStorePut, command.KindReplicaClaim, command.KindReplicaComplete, command.KindReplicaFail,
			command.KindReplicaMarkLost: // their results embed one of the rows above
			out := *row
			out.Result = nil
			return &out
		}
	}
	return row
}

// setOmitText switches the way that rows are hashed, and hashes the existing ones again. A snapshot begins with the
// cluster row, so a restore reaches the same sum.
func (tx *Tx) setOmitText(omit bool) {
	if omit == tx.meta.omitText {
		return
	}
	for _, t := range []anyTable{operations, replicas, stores, requests} {
		tx.fail(t.each(tx.txn, func(row any) error {
			before, err := rowHash(t.tableName(), row, !omit)
			tx.fail(err)
			after, err := rowHash(t.tableName(), row, omit)
			tx.meta.Sum.sub(before)
			tx.meta.Sum.add(after)
			return err
		}))
	}
	tx.meta.omitText = omit
}
