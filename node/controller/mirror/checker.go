package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/backoff"
	"loggia/internal/feature"
	"loggia/internal/outgoing"
	"loggia/node/controller/schedule"
)

const (
	checkTimeout = 2 * time.Minute
	maxChecks    = 8 // at once on a node
	// takeOver is how long each further node of the region waits for the one before it.
	takeOver = 10 * time.Second
)

// Finder reads the sources of mirrors from one region.
type Finder struct {
	Region gallery.RegionName
	State  func() *state.View
	Web    func() Web // for the present configuration
}

// Checker checks the sources of one region's mirrors.
type Checker struct {
	Finder
	Self    gallery.NodeID
	Watched func() (*state.View, *state.Watch)
	Reports Reporter
	// Authorize fails if the mirror's creator may no longer add versions.
	Authorize func(context.Context, *gallery.Mirror) error
	Now       func() time.Time
}

// Run works until ctx ends.
func (c Checker) Run(ctx context.Context) error {
	slots := admission.New(admission.Options{Capacity: maxChecks, Headroom: true})
	return schedule.Workers[revision, *gallery.Mirror]{Watched: c.Watched, Key: revisionOf,
		List: func(v *state.View) []*gallery.Mirror {
			if v.ExpiryHold() != nil {
				return nil
			}
			return slices.DeleteFunc(v.Mirrors(""), func(m *gallery.Mirror) bool {
				return m.Location != c.Region || m.Status.Pending != nil
			})
		},
		Work: func(ctx context.Context, m *gallery.Mirror) {
			if c.waitUntilDue(ctx, m) != nil {
				return
			}
			slot, err := slots.Acquire(ctx, admission.Request{Owner: admission.Owner{Tenant: string(m.Image.Subscription)}})
			if err != nil {
				return
			}
			report := c.check(ctx, m)
			slot.Release()
			send(ctx, c.Reports, report)
		}}.Run(ctx)
}

// waitUntilDue staggers the region's nodes. The first report ends the others' wait, and a second one is refused.
func (c Checker) waitUntilDue(ctx context.Context, m *gallery.Mirror) error {
	rank := slices.IndexFunc(c.State().Nodes(c.Region), func(n *gallery.Node) bool { return n.ID == c.Self })
	wait := min(max(m.Status.Due.Sub(c.Now()), 0), m.Interval)
	if m.Status.Requested {
		wait = 0 // whatever this node's clock says
	}
	return backoff.Sleep(ctx, wait+time.Duration(max(rank, 0))*takeOver)
}

func (c Checker) check(ctx context.Context, m *gallery.Mirror) *command.MirrorReport {
	if err := c.Authorize(ctx, m); err != nil {
		return failure(m, err.Error())
	}
	offer, err := c.Find(ctx, m)
	if err != nil {
		return failure(m, err.Error())
	}
	report := &command.MirrorReport{Image: m.Image, ETag: m.ETag, Checksum: offer.Checksum, Import: gallery.ImportID(uuid.NewString())}
	if c.State().Cluster().Version >= feature.MirrorSources {
		report.File = offer.File
	}
	if c.State().Cluster().Version >= feature.SignedListTimes {
		report.Signed = offer.Signed
	}
	return report
}

// Preview is Find for the API.
func (c Finder) Preview(ctx context.Context, m *gallery.Mirror) (resource.MirrorPreview, error) {
	offer, err := c.Find(ctx, m)
	return resource.MirrorPreview{CheckedIn: c.Region, File: offer.File, List: offer.List,
		Checksum: offer.Checksum, Signer: offer.Signer}, err
}

// Find returns the file that a mirror would import. It downloads no image and changes nothing.
func (c Finder) Find(ctx context.Context, m *gallery.Mirror) (Offer, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	imported := func(checksum string, file gallery.MirrorFile) bool {
		_, known := state.MirroredVersion(c.State(), m, checksum, file)
		return known
	}
	offer, err := findOffer(ctx, c.Web(), m, func(checksum string) bool { return imported(checksum, gallery.MirrorFile{}) })
	if err == nil && !imported(offer.Checksum, offer.File) {
		err = cmp.Or(checkNotOlder(m, offer.File.URL), checkNotReplayed(m, offer))
	}
	if errors.Is(err, outgoing.ErrForbidden) {
		err = fmt.Errorf("in region %s: %w", c.Region, err)
	}
	return offer, err
}
