package rescue

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/digest"
	"loggia/node/data/catalog"
	"loggia/transfer/repository"
)

// MinRootPrefix is the number of hexadecimal digits with which a root can be abbreviated.
const MinRootPrefix = 12

// Orphan is a disk that has a version record in a store, but no entry in a catalog.
type Orphan struct {
	Root      digest.Digest  `json:"root"`
	Size      int64          `json:"size,omitempty"` // 0 if its record is damaged
	Written   time.Time      `json:"written"`        // by the store's clock
	Domain    gallery.Domain `json:"domain"`
	Encrypted bool           `json:"encrypted,omitempty"`

	in    *repo
	epoch uint64
}

// content identifies a disk's data.
type content struct {
	domain gallery.Domain
	root   digest.Digest
}

// Orphans lists the disks that no entry names, oldest first. It leaves out the domains whose entries are Locked.
func (r *Rescue) Orphans(ctx context.Context) ([]*Orphan, error) {
	found, err := r.records(ctx)
	if err != nil {
		return nil, err
	}
	for _, v := range r.Versions {
		for _, d := range v.Disks {
			delete(found, content{d.Domain, d.Root})
		}
	}
	for _, locked := range r.Locked {
		maps.DeleteFunc(found, func(c content, _ *Orphan) bool { return c.domain == locked.Domain })
	}
	orphans := slices.SortedFunc(maps.Values(found), func(a, b *Orphan) int {
		return cmp.Or(a.Written.Compare(b.Written), a.Root.Compare(b.Root))
	})
	return orphans, each(ctx, orphans, func(ctx context.Context, o *Orphan) error {
		records := repository.Repository{Options: repository.Options{Store: o.in.store.Objects, Keys: o.in.keys}}
		record, err := records.Version(ctx, o.epoch, o.Root)
		if err != nil && !repository.Unreadable(err) {
			return storeError(o.in.store.Name, err)
		}
		o.Size = max(record.Length, 0)
		return nil
	})
}

// records lists the version records of all repositories, without reading them.
func (r *Rescue) records(ctx context.Context) (map[content]*Orphan, error) {
	if err := r.listRepositories(ctx); err != nil {
		return nil, err
	}
	found := map[content]*Orphan{}
	for _, in := range r.repositories {
		err := in.list(ctx, 'v', func(object repository.Object, info blobstore.Info) error {
			id := content{in.domain, object.ID}
			if other := found[id]; other == nil || info.Modified.Before(other.Written) {
				found[id] = &Orphan{
					Root:      object.ID,
					Written:   info.Modified.UTC(),
					Domain:    in.domain,
					Encrypted: in.domain.Encrypted(),
					in:        in,
					epoch:     object.Epoch,
				}
			}
			if len(found) > catalog.MaxObjects {
				return fmt.Errorf("it has more than %d disks", catalog.MaxObjects)
			}
			return nil
		})
		if err != nil {
			return nil, storeError(in.store.Name, err)
		}
	}
	return found, nil
}

// IsRoot reports whether an argument has the form of a root, or of its abbreviation.
func IsRoot(text string) bool {
	return len(text) >= MinRootPrefix && len(text) <= 2*len(digest.Digest{}) && strings.Trim(text, "0123456789abcdef") == ""
}

// FindRoot returns the disk whose root starts with prefix. If entries name that disk, it also returns one of their
// versions, and prefers one that Check accepts. A disk without an entry has no size.
func (r *Rescue) FindRoot(ctx context.Context, prefix string) (disk catalog.Disk, owner *Version, err error) {
	records, err := r.records(ctx)
	if err != nil {
		return disk, nil, err
	}

	roots := map[digest.Digest]bool{}
	for id := range records {
		if !strings.HasPrefix(id.root.String(), prefix) {
			continue
		}
		roots[id.root] = true
		if disk.Domain == "" || disk.Domain.Encrypted() && r.dataKeys[disk.Domain] == nil {
			disk = catalog.Disk{Root: id.root, Domain: id.domain}
		}
	}

	for _, v := range slices.Concat(r.Versions, r.revokedSuperseded()) {
		for _, d := range v.Disks {
			if !strings.HasPrefix(d.Root.String(), prefix) {
				continue
			}
			roots[d.Root] = true
			if owner == nil || owner.State() != StateOK && v.State() == StateOK {
				disk = d
				owner = v
			}
		}
	}

	switch len(roots) {
	case 0:
		return disk, nil, &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Resource: prefix,
			Message:  "the stores hold no disk with this root; see loggia rescue list",
		}
	case 1:
		return disk, owner, nil
	}
	return disk, nil, clierr.Usagef("the roots of %d disks start with %s; give the whole root", len(roots), prefix)
}

// revokedSuperseded returns the revoked versions whose names were used again. Their disks stay revoked.
func (inv *Inventory) revokedSuperseded() []*Version {
	return slices.DeleteFunc(slices.Clone(inv.superseded), func(v *Version) bool { return v.Revocation == nil })
}
