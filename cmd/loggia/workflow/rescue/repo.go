package rescue

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/node/data/catalog"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// maxFolders limits the repositories of a store, together with whatever else is at its top.
const maxFolders = 100_000

// repo is one repository of one store, with a local index that is built when a chunk is first looked up.
//
// The index has two parts. The first is merged from the store's segments, which takes few requests, and knows the frames
// of a pack whose own directory is damaged. The second is built from the directories of all other packs, and only if the
// first lacks an intact chunk.
type repo struct {
	store  Store
	domain gallery.Domain
	keys   repository.Keys

	reader  *repository.Repository // nil until a disk of the domain is opened
	indexed *idset.Set             // the packs that a part lists
	parts   [2]func() (*repository.View, error)
	opened  []*repository.View
	denied  atomic.Pointer[error] // of a pack that the store refuses to deliver, and that may hold any chunk
}

// listRepositories finds the repositories of all stores, once.
func (r *Rescue) listRepositories(ctx context.Context) error {
	if r.repositories != nil {
		return nil
	}
	all := []*repo{}
	for _, s := range r.o.Stores {
		found, err := repositoriesOf(ctx, s)
		if err != nil {
			return storeError(s.Name, err)
		}
		all = append(all, found...)
	}
	r.repositories = all
	return nil
}

// repositoriesOf takes one request for each repository of a store, however many objects it has.
func repositoriesOf(ctx context.Context, s Store) (all []*repo, err error) {
	after := ""
	for range maxFolders {
		key, err := keyAfter(ctx, s.Objects, after)
		if err != nil || key == "" {
			return all, err
		}
		found, last := parseRepository(s, key)
		if found != nil {
			all = append(all, found)
		}
		after = max(key, last)
	}
	return nil, fmt.Errorf("it has more than %d repositories and other folders", maxFolders)
}

// keyAfter returns the first key after another, or "".
func keyAfter(ctx context.Context, s blobstore.Store, after string) (key string, err error) {
	errFound := errors.New("found")
	err = s.List(ctx, "", after, func(object blobstore.Info) error {
		key = object.Key
		return errFound
	})
	if errors.Is(err, errFound) {
		return key, nil
	}
	return "", err
}

// parseRepository returns the repository of a key, or nil. It also returns a key that follows all objects of that
// repository, or of the other folder that the key is in.
func parseRepository(s Store, key string) (found *repo, last string) {
	const end = "zzzz"
	parts := strings.SplitN(key, "/", 3)
	if len(parts) == 1 {
		return nil, key
	}
	slot, _ := strconv.Atoi(parts[1]) // any other text fails the comparison of the prefix below
	keys, err := repository.NewKeys(parts[0], max(slot, 0))
	if err != nil {
		return nil, parts[0] + "/" + end
	}
	last = keys.Prefix() + end
	if !strings.HasPrefix(key, keys.Prefix()) || key >= last {
		return nil, key
	}
	return &repo{store: s, domain: gallery.Domain(parts[0]), keys: keys}, last
}

// list calls fn for each object of one kind.
func (r *repo) list(ctx context.Context, kind byte, fn func(repository.Object, blobstore.Info) error) error {
	return r.store.Objects.List(ctx, r.keys.Prefix()+string(kind)+"/", "", func(info blobstore.Info) error {
		object, err := r.keys.Parse(info.Key)
		if err != nil {
			return nil // not written by a node
		}
		return fn(object, info)
	})
}

// open prepares the repository for reads. ctx applies to the building of its index.
func (r *repo) open(ctx context.Context, o repository.Options) (err error) {
	o.Store = r.store.Objects
	o.Keys = r.keys
	if r.reader, err = repository.New(o); err != nil {
		return err
	}
	r.indexed = idset.New(o.Cache, 0)
	r.parts[0] = sync.OnceValues(func() (*repository.View, error) { return r.build(ctx, r.eachListedPack) })
	r.parts[1] = sync.OnceValues(func() (*repository.View, error) { return r.build(ctx, r.eachOtherPack) })
	return nil
}

func (r *repo) close() {
	for _, view := range r.opened {
		_ = view.Close() // it was only read
	}
	if r.indexed != nil {
		_ = r.indexed.Close()
	}
}

// noteDenial reports whether the store has refused only one pack, so that the others are still worth reading.
func (r *repo) noteDenial(ctx context.Context, err error) bool {
	if !r.reader.ObjectDenied(ctx, err) {
		return false
	}
	r.denied.Store(&err)
	return true
}

// addPack receives a pack for the index. It is safe for concurrent use.
type addPack func(index.Pack, *pack.Directory) error

// build indexes the packs that a walk finds. The parts are built one after the other.
func (r *repo) build(ctx context.Context, walk func(context.Context, addPack) error) (*repository.View, error) {
	var mu sync.Mutex
	w := index.NewWriter(r.reader.Cache, index.MaxSegment)
	defer w.Abort()

	err := walk(ctx, func(p index.Pack, dir *pack.Directory) error {
		mu.Lock()
		defer mu.Unlock()
		isNew, err := r.indexed.AddNew(r.packID(p), 0)
		if err != nil || !isNew {
			return err
		}
		return w.Add(p, dir)
	})
	if err != nil {
		return nil, err
	}

	files, err := w.Finish()
	if err != nil {
		return nil, err
	}

	refs := make([]repository.SegmentRef, len(files))
	for i, f := range files {
		refs[i] = repository.SegmentRef{ID: f.ID, Size: f.Size, Chunks: int64(f.Chunks)}
	}
	view, err := r.reader.Open(ctx, refs) // it finds the files in its cache
	if err != nil {
		return nil, err
	}
	r.opened = append(r.opened, view)
	return view, nil
}

// packID tells apart the copies of a pack that different leases have written.
func (r *repo) packID(p index.Pack) (id [32]byte) {
	hash := catalog.HashOf(r.keys.Pack(p.Kind, p.Epoch, p.ID))
	copy(id[:], hash[:])
	return id
}

// eachListedPack walks the packs of every intact segment.
func (r *repo) eachListedPack(ctx context.Context, add addPack) error {
	var batch []repository.SegmentRef
	flush := func() error {
		defer func() { batch = nil }()
		return each(ctx, batch, func(ctx context.Context, ref repository.SegmentRef) error { return r.walkSegment(ctx, ref, add) })
	}
	err := r.list(ctx, 'i', func(object repository.Object, info blobstore.Info) error {
		batch = append(batch, repository.SegmentRef{Epoch: object.Epoch, ID: object.ID, Size: info.Size})
		if len(batch) < parallelReads {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

func (r *repo) walkSegment(ctx context.Context, ref repository.SegmentRef, add addPack) error {
	// Each segment is downloaded to a directory of its own, so that it can be removed at once.
	o := r.reader.Options
	dir, err := os.MkdirTemp(o.Cache, "segment-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	o.Cache = dir
	reader, err := repository.New(o)
	if err != nil {
		return err
	}
	view, err := reader.Open(ctx, []repository.SegmentRef{ref})
	if err == nil {
		defer view.Close()
		err = view.Packs(func(_ int, p index.Pack, dir *pack.Directory) error {
			if p.Matches(dir) {
				return add(p, dir)
			}
			right, err := reader.RebuildEntry(ctx, p)
			if err == nil {
				return add(right.Pack, right.Directory)
			}
			if reader.ObjectFault(ctx, err) || r.noteDenial(ctx, err) {
				return add(p, dir) // most of a wrong entry still locates chunks
			}
			return err
		})
	}
	invalid := errors.Is(err, index.ErrDamaged) || errors.Is(err, index.ErrVersion) || errors.Is(err, index.ErrLimit)
	if invalid || reader.ObjectFault(ctx, err) || reader.ObjectDenied(ctx, err) {
		return nil // its packs describe themselves
	}
	return err
}

// eachOtherPack walks the packs that are not indexed yet, and have an intact directory.
func (r *repo) eachOtherPack(ctx context.Context, add addPack) error {
	const batchSize = 1024
	var batch []index.Pack

	flush := func() error {
		defer func() { batch = nil }()
		return each(ctx, batch, func(ctx context.Context, p index.Pack) error {
			dir, err := r.reader.ReadDirectory(ctx, p)
			if err == nil {
				return add(p, dir)
			}
			if r.reader.ObjectFault(ctx, err) || r.noteDenial(ctx, err) {
				return nil
			}
			return err
		})
	}

	for _, kind := range []pack.Kind{pack.Nodes, pack.Data} {
		err := r.list(ctx, byte(kind), func(object repository.Object, info blobstore.Info) error {
			p := index.Pack{Kind: kind, Epoch: object.Epoch, ID: object.ID, Size: info.Size}
			_, known, err := r.indexed.Get(r.packID(p))
			if err != nil || known {
				return err
			}
			batch = append(batch, p)
			if len(batch) < batchSize {
				return nil
			}
			return flush()
		})
		if err != nil {
			return err
		}
	}
	return flush()
}
