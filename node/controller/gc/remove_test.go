package gc

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/controllertest"
	"loggia/testing/harness/faults"
)

// setRepository is the repository of an encryption set, in which an upload is open.
type setRepository struct {
	*harness
	set gallery.EncryptionSet
	key gallery.RepositoryKey
}

func newSetRepository(t *testing.T) setRepository {
	r := newHarness(t)
	group := gallery.GroupRef{Subscription: r.Machine.View().Cluster().Subscription, Group: gallery.DefaultGroup}
	set := gallery.EncryptionSet{Ref: gallery.EncryptionSetRef{GroupRef: group, Name: "s"}, Location: "b",
		KeyURL: "https://v/keys/k", Domain: gallery.EncryptedDomain(controllertest.Tenant, uuid.NewString())}
	r.Do(&command.EncryptionSetPut{Set: set})
	granted := r.Do(&command.UploadOpen{ID: gallery.UploadID(uuid.NewString()), Domain: set.Domain, Region: "b", Store: r.Key.Store,
		Node: controllertest.Node(1), Content: gallery.ContentDisk, Size: 1 << 20, Lease: controllertest.Lease, Life: time.Hour})
	return setRepository{r, set, granted.Value.(*command.UploadGranted).Upload.Repository()}
}

func (r setRepository) deleteSet() {
	r.Do(&command.EncryptionSetDelete{Ref: r.set.Ref})
}

// survives runs garbage collection after a pause, and reports whether the state still has the repository.
func (r setRepository) survives(pause time.Duration) bool {
	r.T.Helper()
	r.Now = r.Now.Add(pause)
	r.Must(r.Loop.step(r.T.Context(), r.key, slog.New(slog.NewTextHandler(r.T.Output(), nil))))
	return slices.Contains(r.Machine.View().RepositoryKeys(r.key.Store), r.key)
}

func TestEmptyRepositoryOfADeletedSetIsRemoved(t *testing.T) {
	r := newSetRepository(t)
	if !r.survives(0) {
		t.Fatal("removed while its set exists")
	}
	r.deleteSet()
	if !r.survives(grace / 2) {
		t.Fatal("removed while the aborted upload may still write")
	}
	r.Do(&command.RepositoryAsk{Region: "b", DryRun: true})
	if !r.survives(grace) {
		t.Fatal("removed by a dry run")
	}
	r.Faults.Add(faults.Rule{Op: faults.List, Err: blobstore.ErrUnavailable})
	if !r.survives(0) {
		t.Fatal("removed without a listing")
	}
	r.Faults.Heal()
	if r.survives(0) || len(r.Machine.View().LeaseHistory(r.key).Leases) > 0 {
		t.Fatal("the empty repository or its lease history is left")
	}
	if r.survives(0) { // as on a node that had not learned of the removal
		t.Error("a late run has brought the repository back")
	}
}

func TestRepositoryWithAnObjectIsNotRemoved(t *testing.T) {
	r := newSetRepository(t)
	r.deleteSet()
	repo, err := r.Repos.Repository(r.key)
	r.Must(err)
	stranger := repo.Keys.Prefix() + "notes.txt"
	r.Must(r.Faults.Put(t.Context(), stranger, []byte("x")))
	if !r.survives(grace) {
		t.Fatal("removed although the store has an object")
	}
}

func TestApplyRefusesToRemoveARepositoryInUse(t *testing.T) {
	segment := gallery.Segment{Epoch: 1, ID: digest.Of(nil), Size: 1, Chunks: 1}
	for name, prepare := range map[string]func(r setRepository, claim func() uint64) uint64{
		"its set exists": func(_ setRepository, claim func() uint64) uint64 { return claim() },
		"an upload was open during the listing": func(r setRepository, claim func() uint64) uint64 {
			defer r.deleteSet()
			return claim()
		},
		"the lease is stale": func(r setRepository, claim func() uint64) uint64 {
			r.deleteSet()
			defer claim()
			return claim()
		},
		"it needs reindexing": func(r setRepository, claim func() uint64) uint64 {
			r.deleteSet()
			r.Do(&command.RepositoryDoubt{Repository: r.key})
			return claim()
		},
		"it has a segment": func(r setRepository, claim func() uint64) uint64 {
			r.deleteSet()
			epoch := claim()
			r.Do(&command.RepositoryCompact{Repository: r.key, Claim: epoch, Add: []gallery.Segment{segment}})
			return epoch
		},
	} {
		r := newSetRepository(t)
		epoch := prepare(r, func() uint64 {
			r.Do(&command.RepositoryClaim{Repository: r.key, Node: controllertest.Node(1), Lease: controllertest.Lease})
			return r.Machine.View().Repository(r.key).Claim.Epoch
		})
		_, err := r.Report(t.Context(), &command.RepositoryRemove{Repository: r.key, Claim: epoch})
		if err == nil || r.Machine.View().Repository(r.key).Claim == nil {
			t.Errorf("removed although %s: %v", name, err)
		}
	}
}
