package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/backoff"
)

// Run carries out a plan and records the results in it. After a failure it continues with the other resources. It
// removes its temporary disks before it returns, also if ctx is canceled. It does not wait for the last replications.
func (m Migration) Run(ctx context.Context, p *Plan) error {
	earlier := p.Leftovers
	p.Leftovers = nil
	for _, id := range earlier {
		m.Note("deleting %s of an earlier run", path.Base(id))
		m.removeDisk(ctx, p, id)
	}
	err := cmp.Or(m.copyAll(ctx, p), p.Err())
	if len(p.Leftovers) > 0 {
		err = errors.Join(err, fmt.Errorf("%d temporary disks are still in Azure; repeat the command to delete them", len(p.Leftovers)))
	}
	return withKind(err)
}

func (m Migration) removeDisk(ctx context.Context, p *Plan, id string) {
	if err := m.Azure.removeDisk(ctx, id, p.Source); err != nil {
		m.Note("warning: cannot delete %s: %v", id, err)
		p.Leftovers = append(p.Leftovers, id)
	}
}

// finish records the result of a creation or a repair. It returns an error only if the migration cannot continue.
func (m Migration) finish(ctx context.Context, item *Item, err error) error {
	switch {
	case err == nil && item.Action == Repair:
		item.set(Repaired, "")
		m.Note("repaired %s", item.Name)
		return nil
	case err == nil:
		item.set(Created, "")
		m.Note("created %s", item.Name)
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("interrupted; repeat the command to resume: %w", ctx.Err())
	}
	item.set(Failed, "%v", err)
	m.Note("%s failed: %v", item.Name, err)
	item.err = err
	if errors.Is(err, errLogin) {
		return err
	}
	return nil
}

func (m Migration) copyAll(ctx context.Context, p *Plan) error {
	cl := m.Publisher.Client
	onlyNew := client.Precondition{OnlyNew: true}
	if p.gallery.Action == Create {
		g, err := cl.PutGallery(ctx, p.newGallery, onlyNew)
		if errors.Is(err, gallery.ErrPrecondition) { // another job has created it
			g, err = cl.Gallery(ctx, p.newGallery.Name)
		}
		if stop := m.finish(ctx, p.gallery, err); err != nil {
			return stop
		}
		p.galleryID = g.ID
	}

	for _, d := range p.definitions {
		if d.Action != Create {
			continue
		}
		_, err := cl.ARM(ctx, client.ARMRequest{
			Method:     http.MethodPut,
			Path:       p.galleryID + "/images/" + d.source.Name,
			APIVersion: galleryAPI,
			If:         onlyNew,
			Body:       object{"location": p.newGallery.Location, "tags": d.source.Tags, "properties": d.properties},
		}, nil)
		if err := m.finish(ctx, d.Item, err); err != nil {
			return err
		}
	}

	// Copy the latest versions first, so that every definition is usable before the older versions are copied.
	for _, latest := range []bool{true, false} {
		for _, d := range p.definitions {
			for _, v := range d.versions {
				if v.latest != latest {
					continue
				}
				if err := m.migrateVersion(ctx, p, d, v); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (m Migration) migrateVersion(ctx context.Context, p *Plan, d *definitionPlan, v *versionPlan) (err error) {
	switch {
	case v.Action == Create && d.Action == Failed:
		v.set(Skip, "its definition was not created")
		return nil
	case v.Action == Create, v.Action == Repair:
		if err = m.awaitHigherVersions(ctx, d, v); err == nil {
			err = m.copyVersion(ctx, p, d, v)
		}
	case v.Action != Exists || v.uefi == nil:
		return nil
	}
	if err == nil && v.uefi != nil { // only ARM has these settings
		_, err = m.Publisher.Client.ARM(ctx, client.ARMRequest{
			Method:     http.MethodPatch,
			APIVersion: galleryAPI,
			Path:       p.galleryID + "/images/" + d.source.Name + "/versions/" + v.source.Name,
			Body:       object{"properties": object{"securityProfile": object{"uefiSettings": v.uefi}}},
		}, nil)
	}
	return m.finish(ctx, v.Item, err)
}

func (m Migration) copyVersion(ctx context.Context, p *Plan, d *definitionPlan, v *versionPlan) error {
	request := publish.Request{Version: v.request, AllowLeft: true}
	for _, t := range v.TemporaryDisks {
		name := v.Name
		if t.disk.LUN != gallery.LUNOS {
			name = fmt.Sprintf("%s LUN %d", name, t.disk.LUN)
		}
		open := func(ctx context.Context) (diskformat.Disk, error) { return m.openDisk(ctx, p, t, d, v) }
		request.Sources = append(request.Sources, publish.Source{
			LUN:         t.disk.LUN,
			Path:        name,
			HostCaching: t.disk.HostCaching,
			Remote:      &publish.RemoteDisk{Identity: v.source.identity(), Open: open},
		})
	}
	if v.Action == Repair {
		_, err := m.Publisher.Cure(ctx, v.stored, request)
		return err
	}
	request.ReadBack = true
	_, err := m.Publisher.Publish(ctx, request)
	return err
}

// openDisk creates and exports a temporary disk. Closing the result deletes it.
func (m Migration) openDisk(ctx context.Context, p *Plan, t TemporaryDisk, d *definitionPlan, v *versionPlan) (diskformat.Disk, error) {
	name := path.Base(t.ID)
	if slices.ContainsFunc(p.Leftovers, func(id string) bool { return path.Base(id) == name }) {
		return nil, fmt.Errorf("the temporary disk %s of an earlier run still exists", name)
	}
	remove := func() {
		if ctx.Err() != nil {
			m.Note("deleting %s in Azure; if you interrupt again, the next run deletes it", name)
		}
		m.removeDisk(ctx, p, t.ID)
	}
	m.Note("%s: creating %s in %s", v.Name, name, t.Location)
	var disk exportedDisk
	err := m.Azure.createDisk(ctx, t, p.Source, d.source, v.source)
	if err == nil {
		disk, err = m.Azure.export(ctx, t.ID)
	}
	if err != nil {
		remove()
		return nil, fmt.Errorf("temporary disk %s: %w", name, err)
	}
	return exportedDisk{disk, remove}, nil
}

// awaitHigherVersions waits while a higher version is still being replicated to one of v's regions. Otherwise v would
// be latest there for a while, which would roll back the hosts that follow latest.
func (m Migration) awaitHigherVersions(ctx context.Context, d *definitionPlan, v *versionPlan) error {
	waits := backoff.New(backoff.Policy{Base: 200 * time.Millisecond, Max: 10 * time.Second}, nil)
	told := ""
	for {
		stored, err := m.Publisher.Client.Versions(ctx, v.request.Gallery, v.request.Image)
		if err != nil {
			return err
		}
		awaited, err := d.pendingHigherVersion(v, stored.Value)
		if awaited == "" || err != nil {
			return err
		}
		if awaited != told && waits.Attempts() > 2 {
			m.Note("%s: waiting for %s, so that this older version does not become latest", v.Name, awaited)
			told = awaited
		}
		if err := waits.Wait(ctx); err != nil {
			return err
		}
	}
}

// pendingHigherVersion names a replication that v has to wait for, or returns "". It fails if v would become latest only
// because a higher version could not be copied.
func (d *definitionPlan) pendingHigherVersion(v *versionPlan, stored []v1.Version) (string, error) {
	for _, target := range v.request.TargetRegions {
		region := target.Name
		var covered bool
		var pending, missing string
		for _, other := range stored {
			switch {
			case storedNumber(other.Name).Compare(v.source.number) <= 0 || other.Revocation != nil || !canBeLatest(other, region):
			case slices.Contains(other.LatestIn, region):
				covered = true
			case other.State == "Failed":
				missing = other.Name
			case other.State != "Completed":
				pending = other.Name
			}
		}

		for _, other := range d.versions[:slices.Index(d.versions, v)] {
			if (other.Action == Failed || other.Action == Conflict) && canBeLatest(other.request, region) {
				missing = cmp.Or(missing, other.source.Name)
			}
		}

		switch {
		case covered || !canBeLatest(v.request, region):
		case pending != "":
			return pending + " in " + region, nil
		case missing != "":
			return "", fmt.Errorf("held back: it would become latest in %s, which lacks %s", region, missing)
		}
	}
	return "", nil
}

func canBeLatest(v v1.Version, region string) bool {
	return slices.ContainsFunc(v.TargetRegions, func(t v1.TargetRegion) bool {
		return t.Name == region && !*cmp.Or(t.ExcludeFromLatest, &v.ExcludeFromLatest)
	})
}
