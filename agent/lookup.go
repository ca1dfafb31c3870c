package agent

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"loggia/agent/driver"
	"loggia/agent/follow"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/hostreport"
)

// goal is the result of a lookup: the version that should be current, or why there is none.
type goal struct {
	version v1.Version // with an error, the version that was refused, if any
	release follow.Release
	err     error
	offer   *follow.Offer // that has replaced the lookup's requests, or nil
	window  string        // the one that a download has to wait for, as of the start of the pass
	urgent  bool          // a download waits neither for a window nor for ordinary downloads
}

// unknown reports whether the cluster gave no usable response, so that nothing can be concluded.
func (g goal) unknown() bool {
	return g.err != nil && !follow.Withdrawn(g.err) && !errors.Is(g.err, gallery.ErrForbidden) &&
		!errors.Is(g.err, gallery.ErrVerification) && !errors.Is(g.err, gallery.ErrInvalid)
}

func (g goal) content() string { return hostreport.Content(follow.ReleaseOf(g.version).Roots) }

// missing reports whether the cluster offers no version.
func (g goal) missing() bool { return follow.Withdrawn(g.err) && g.version.Name == "" }

// empty reports whether the name exists, but has no version that may be used. Even --once then succeeds.
func (g goal) empty() bool {
	e, ok := errors.AsType[*gallery.Error](g.err)
	return g.missing() && (errors.Is(g.err, gallery.ErrRevoked) || ok && e.Field == "region")
}

// lookup is resolve with the offer of the last poll, if that is recent enough.
func (w *worker) lookup(ctx context.Context) goal { return w.resolve(ctx, false) }

// confirm is resolve with a state that is not older than the call.
func (w *worker) confirm(ctx context.Context) goal { return w.resolve(ctx, true) }

// offer returns nil if the name must be looked up.
func (w *worker) offer(ctx context.Context, name follow.Name, fresh bool) *follow.Offer {
	if fresh {
		return w.agent.link.FreshOffer(ctx, name)
	}
	var current follow.Release
	for _, h := range w.objects(func(h held) bool { return h.current && !h.Revoked }) {
		current = h.Release
	}
	return w.agent.link.Offer(ctx, name, current)
}

// resolve looks up the followed name, and marks the held versions that are revoked. All names of an image share its
// memory, so that none installs what another has seen revoked (R2).
func (w *worker) resolve(ctx context.Context, fresh bool) (g goal) {
	a := w.agent
	name := w.followed
	ctx = a.link.Deferrable(ctx)
	g.err = a.locks.With(ctx, "memory "+w.imageKey, func() (err error) {
		a.mu.Lock()
		memory := a.journal.Images[w.imageKey]
		memory.Offered = w.entry.Offered
		memory.Revoked = slices.Clone(memory.Revoked)
		a.mu.Unlock()

		if err = errRetired; !w.retired {
			a.Client.Require(memory.Position)
			name.Region = a.region()
			g.offer = w.offer(ctx, name, fresh)
			name.Offer = g.offer
			g.version, err = memory.Lookup(ctx, a.Client, name, a.journalPath(),
				func(ctx context.Context, v v1.Version) error { return w.accept(ctx, v, g.offer) })
		}
		if err == nil {
			g.release = follow.ReleaseOf(g.version)
		}
		if !(goal{err: err}).unknown() {
			if failed := w.recheckHeld(ctx, &memory, name, g.release); failed != nil {
				g.release = follow.Release{}
				err = failed
			}
		}
		if (goal{err: err}).unknown() {
			w.noteReportedRevocations(&memory)
		}
		w.remember(memory, g.release)
		return err
	})
	w.disconnected.Store(g.unknown())
	return g
}

// accept checks the offered version before anything is written (R8). offer may be nil.
func (w *worker) accept(ctx context.Context, v v1.Version, offer *follow.Offer) (err error) {
	if _, err := gallery.ParseVersion(v.Name); err != nil || v.App != nil || len(v.Disks) == 0 {
		return &gallery.Error{
			Kind: gallery.ErrInvalid,
			Message: fmt.Sprintf(
				"version %.40q is not a VM image; for applications, use loggia app install", v.Name),
		}
	}
	if len(w.Trust.Keys) == 0 {
		return nil
	}
	name := signing.Name{Gallery: w.Gallery, Image: w.Image.Image, Version: w.Channel}
	if offer != nil {
		_, err = w.Trust.VerifyList(name, v, nil, offer.Signatures)
	} else {
		_, err = w.Trust.Verify(ctx, w.agent.Client, name, v, nil)
	}
	return err
}

// revocable returns the versions on the host whose revocation would be news, including that of the spare.
func (w *worker) revocable() []held {
	w.agent.mu.Lock()
	defer w.agent.mu.Unlock()
	return slices.DeleteFunc(w.viewWithSpare(), func(h held) bool { return h.Revoked })
}

// recheckHeld adds the revocations of held versions, other than the offered one, to the memory.
func (w *worker) recheckHeld(ctx context.Context, memory *follow.Memory, name follow.Name, offered follow.Release) error {
	cl := w.agent.Client
	for _, h := range w.revocable() {
		if h.Release.Same(offered) || memory.IsRevoked(h.Release) {
			continue
		}
		if err := follow.WithTimeout(ctx, cl, func(ctx context.Context) error {
			exists, err := memory.Recheck(ctx, cl, name, h.Release)
			if err == nil && !exists && w.reportedRevoked(h) { // a deleted version cannot be looked up
				memory.NoteRevoked(h.Release, cl.Position())
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// noteReportedRevocations lets a withdrawal proceed while lookups fail, as they do during a download hold.
func (w *worker) noteReportedRevocations(memory *follow.Memory) {
	for _, h := range w.revocable() {
		if !memory.IsRevoked(h.Release) && w.reportedRevoked(h) {
			memory.NoteRevoked(h.Release, w.agent.Client.Position())
		}
	}
}

// reportedRevoked consults the response to the last report.
func (w *worker) reportedRevoked(h held) bool {
	w.agent.mu.Lock()
	defer w.agent.mu.Unlock()
	return slices.ContainsFunc(w.agent.revoked, h.isNamedBy)
}

// isNamedBy reports whether r is the object's version. An object that was adopted without roots has only a number.
func (o object) isNamedBy(r v1.RevokedVersion) bool {
	image := strings.ToLower(path.Dir(r.Follow))
	return image == o.Image && r.Version == o.Release.Version && (r.Root == o.Disks[0].Root || o.Disks[0].Root == "")
}

// remember stores the memory and applies it to the image's objects. offered is a release that may be installed.
func (w *worker) remember(memory follow.Memory, offered follow.Release) {
	a := w.agent
	a.update(func() {
		w.entry.Offered, memory.Offered = memory.Offered, follow.Release{}
		a.journal.Images[w.imageKey] = memory
		for _, o := range a.journal.Objects {
			switch {
			case o.Image != w.imageKey:
			case o.Release.Same(offered):
				o.Revoked, o.Withdrawn = false, false // the switch ends the withdrawal
				a.revoked = slices.DeleteFunc(a.revoked, o.isNamedBy)
			case !o.Revoked && memory.IsRevoked(o.Release):
				o.Revoked = true
				for key := range o.Uses {
					if other := a.worker(key); other != nil {
						other.entry.Replacing = other.entry.Replacing || other.entry.Current == o.ID
						other.wakeUp()
					}
				}
			}
		}
	})
}

// describe returns a version with the settings of its definition, and without the paths of its disks.
func (w *worker) describe(ctx context.Context, g goal) (r driver.Release, err error) {
	v := g.version
	image := v1.Image{}
	if g.offer != nil {
		image = g.offer.Image
	} else if err := follow.WithTimeout(ctx, w.agent.Client, func(ctx context.Context) (err error) {
		image, err = w.agent.Client.Image(ctx, w.Gallery, w.Image.Image)
		return err
	}); err != nil {
		return r, err
	}
	trusted := image.RequiresSecureBoot(v.Name)
	r = driver.Release{
		Gallery:      w.Gallery,
		Image:        w.Image.Image,
		Version:      v.Name,
		Published:    v.Published,
		OSType:       image.OSType,
		Architecture: image.Architecture,
		UEFI:         strings.EqualFold(image.HyperVGeneration, "V2"),
		SecureBoot:   trusted,
		TPM:          trusted,
		Encrypted:    v.HasEncryptedDisks(),
	}
	for _, d := range v.Disks {
		r.Disks = append(r.Disks, driver.Disk{LUN: d.LUN, Size: d.Size})
	}
	return r, nil
}
