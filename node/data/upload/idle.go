package upload

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/printable"
	"loggia/node/health"
	"loggia/transfer/pack"
)

const (
	// abandonedAfter is how long an upload may go without requests before the space that it holds is reported.
	abandonedAfter    = 80 * time.Second
	idleCheckInterval = 10 * time.Second
	measureTimeout    = time.Minute
	// maxAbandoned limits the uploads that a node names, and so the size of its report to the other nodes.
	maxAbandoned = 20
)

// idleUpload is an upload that holds space and gets no requests.
type idleUpload struct {
	*gallery.Upload
	since    time.Time
	measured bool
	bytes    int64
}

// WatchIdle measures the uploads that their clients have left, until ctx ends.
func (u *Uploads) WatchIdle(ctx context.Context) error {
	known := map[gallery.UploadID]idleUpload{}
	for backoff.Sleep(ctx, idleCheckInterval) == nil {
		v := u.o.State.View()
		idle := map[gallery.UploadID]idleUpload{}
		var abandoned []idleUpload

		for _, row := range u.unfinished(v) {
			x, found := known[row.ID]
			if !found || x.State != row.State || u.usedSince(row.ID, x.since) {
				x = idleUpload{since: u.o.Clock.Now()}
			}
			x.Upload = row
			if !x.measured && u.o.Clock.Now().Sub(x.since) >= abandonedAfter {
				bytes, err := u.heldBytes(ctx, v, row) // a failing store is reported as such
				x.bytes = bytes
				x.measured = err == nil
			}
			idle[row.ID] = x
			if x.bytes > 0 {
				abandoned = append(abandoned, x)
			}
		}

		slices.SortStableFunc(abandoned, func(a, b idleUpload) int { return cmp.Compare(b.bytes, a.bytes) })
		u.mu.Lock()
		known = idle
		u.abandoned = abandoned
		u.mu.Unlock()
	}
	return nil
}

// unfinished returns the uploads that are still open, or whose completed disk nothing uses. It includes those whose
// lease this node holds, and those of this region whose node has left the cluster. It omits a completed upload while
// another upload for the same version is open.
func (u *Uploads) unfinished(v *state.View) []*gallery.Upload {
	all := v.Uploads()
	open := map[string]bool{}
	for _, row := range all {
		open[row.Target] = open[row.Target] || row.State == gallery.UploadOpen
	}
	return slices.DeleteFunc(all, func(row *gallery.Upload) bool {
		ours := row.Claim.Node == u.o.Self || row.Region == u.o.Region && v.Node(row.Claim.Node) == nil
		return !ours || !holdsSpace(v, row) || row.State != gallery.UploadOpen && open[row.Target]
	})
}

func holdsSpace(v *state.View, row *gallery.Upload) bool {
	return row != nil && (row.State == gallery.UploadOpen || v.Disk(row.Disk) != nil && !v.Referred(row.Disk))
}

func (u *Uploads) usedSince(id gallery.UploadID, t time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	s := u.sessions[id]
	return s != nil && (s.users > 0 || s.used.After(t))
}

// heldBytes returns the size of the data that an upload has stored.
func (u *Uploads) heldBytes(ctx context.Context, v *state.View, row *gallery.Upload) (bytes int64, err error) {
	if disk := v.Disk(row.Disk); disk != nil {
		return disk.CompressedSize(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	repo, err := u.o.Repos.Repository(row.Repository())
	for _, epoch := range append([]uint64{row.Claim.Epoch}, row.Claim.Predecessors...) {
		if err == nil {
			err = repo.Store.List(ctx, repo.Keys.Packs(pack.Data, epoch), "", func(object blobstore.Info) error {
				bytes += object.Size
				return nil
			})
		}
	}
	return bytes, err
}

// Problems implements health.Source. It names the largest uploads that their clients have left.
func (u *Uploads) Problems() (out []v1.Problem) {
	u.mu.Lock()
	abandoned, v := u.abandoned, u.o.State.View()
	u.mu.Unlock()

	for i, x := range abandoned {
		store := v.Store(x.Store)
		if store == nil || !holdsSpace(v, v.Upload(x.ID)) {
			continue
		}
		if len(out) == maxAbandoned {
			rest := len(abandoned) - i
			return append(out, health.UploadIdle.New(v1.Problem{
				Subject: string(u.o.Region),
				Count:   rest,
				Detail:  "a node has " + printable.Count(rest, "smaller idle upload"),
				Advice:  "End the listed ones to see the others.",
			}, string(u.o.Self)))
		}

		out = append(out, health.UploadIdle.New(v1.Problem{
			Subject:      store.Path(),
			Store:        store.Path(),
			Subscription: targetSubscription(v, x.Upload),
			Detail: fmt.Sprintf("an idle upload holds %s until %s: %s began it for %s", printable.Size(x.bytes),
				x.Expires.UTC().Format(time.DateOnly), cmp.Or(x.Principal, "an import"), cmp.Or(x.Target, "the default group")),
			Advice: "Repeat its command to resume it. If nobody will, end it with: loggia store abandon-upload " + string(x.ID),
		},
			string(x.ID)))
	}
	return out
}

// targetSubscription returns the subscription of the resource that an upload is for.
func targetSubscription(v *state.View, row *gallery.Upload) string {
	if rest, ok := strings.CutPrefix(strings.ToLower(row.Target), "/subscriptions/"); ok {
		id, _, _ := strings.Cut(rest, "/")
		return id
	}
	return string(v.Cluster().Subscription)
}
