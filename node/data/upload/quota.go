package upload

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/raftclient"
)

// Each time an upload extends its reservation, it doubles it, by a step within these bounds. A small upload thus holds
// little quota, and a large one needs few Raft entries.
const (
	minReserveStep = 1 << 20
	maxReserveStep = 256 << 20
)

// reservation is the part of the quota StoredBytes that an open upload holds. The compressed size of a disk is not known
// in advance, so the upload reserves as its data arrives, before the data is stored.
type reservation struct {
	mu       sync.Mutex
	upload   gallery.Upload
	received int64
}

func (r *reservation) reset(upload *gallery.Upload, durable int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.upload = *upload
	r.received = durable
}

// reserve accounts for n more bytes of a session. It fails with ErrQuota if they do not fit.
func (u *Uploads) reserve(ctx context.Context, s *session, n int) error {
	r := &s.reservation
	r.mu.Lock()
	defer r.mu.Unlock()
	need := r.received + int64(n)
	v := u.o.State.View()
	if need > r.upload.Reserved {
		if _, set := v.QuotaLimit(gallery.QuotaStoredBytes, v.SubscriptionOfUpload(r.upload.Target), r.upload.Region); set {
			row, err := raftclient.As[gallery.Upload](u.o.Reports.Report(ctx, &command.UploadReserve{
				ID:    r.upload.ID,
				Epoch: r.upload.Claim.Epoch,
				Need:  need,
				Want:  need + min(max(need, minReserveStep), maxReserveStep),
			}))
			if err != nil {
				return err
			}
			r.upload.Reserved = row.Reserved
		}
	}
	r.received = need
	return nil
}

// meteredBody passes on only the bytes that admit accepts.
type meteredBody struct {
	body    io.Reader
	admit   func(n int) error
	refusal error

	timedOut bool // the client stopped sending
}

func (m *meteredBody) Read(p []byte) (int, error) {
	n, err := m.body.Read(p)
	m.timedOut = m.timedOut || errors.Is(err, os.ErrDeadlineExceeded)
	m.refusal = cmp.Or(m.refusal, m.admit(n))
	if m.refusal != nil {
		return 0, m.refusal
	}
	return n, err
}

// abandonOverQuota frees the data of a finished upload if err says that it does not fit its quota.
func (u *Uploads) abandonOverQuota(ctx context.Context, id string, err error) {
	if !errors.Is(err, gallery.ErrQuota) {
		return
	}
	if err := u.Abandon(ctx, id); err != nil {
		u.o.Log.Warn("failed to abandon an upload that exceeds its quota; it will expire", "upload", id, "error", err)
	}
}

// refusesTarget reports whether err refuses an upload by a rule of its target.
func refusesTarget(err error) bool {
	return slices.ContainsFunc([]gallery.Kind{gallery.ErrLocked, gallery.ErrQuota, gallery.ErrNotAllowed, gallery.ErrConflict,
		gallery.ErrImmutable, gallery.ErrDeleting}, func(kind gallery.Kind) bool { return errors.Is(err, kind) })
}
