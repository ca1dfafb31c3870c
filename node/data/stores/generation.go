package stores

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/transfer/repository"
)

// FormerMembers reaches the members of the cluster from whose backup this one was restored.
type FormerMembers interface {
	// WhoSees returns a description of a former member that finds the probe object in the store (see
	// Manager.SeesProbe). It returns "" if no member confirms that within a few seconds.
	WhoSees(ctx context.Context, store gallery.StoreID, nonce string) string
	// Caller returns the id in the certificate with which WhoSees asks.
	Caller() gallery.NodeID
}

var errInUse = errors.New("the original cluster still uses this store")

func probeKey(writer gallery.NodeID, nonce string) string {
	return "probe-" + string(writer) + "/" + nonce
}

// raiseGeneration raises the generation in a store's identity object, which locks out the nodes of earlier generations (C8).
// It returns errInUse if this cluster is a restored copy and the original has the store in service.
func (m *Manager) raiseGeneration(ctx context.Context, name string, s blobstore.Store, want repository.Identity) error {
	if err := m.refusal(name); err != nil {
		return err
	}
	have, err := repository.ReadIdentity(ctx, s)
	if err == nil && have.Generation < m.o.RestoredAt {
		err = m.checkUnused(ctx, name, s, gallery.StoreID(have.Store))
	}
	if err != nil && !errors.Is(err, repository.ErrNoIdentity) {
		return err
	}
	return repository.WriteIdentity(ctx, s, want)
}

// checkUnused returns errInUse if the original cluster still uses the store. It writes a probe object, and asks the
// former members whether they see it. Comparing ids or locations would prove nothing: a copy of a store has the same id
// and perhaps the same path, and one bucket can have several URLs.
func (m *Manager) checkUnused(ctx context.Context, name string, s blobstore.Store, id gallery.StoreID) error {
	nonce := uuid.NewString()
	key := probeKey(m.o.Former.Caller(), nonce)
	if err := s.Put(ctx, key, nil); err != nil {
		return err
	}
	member := m.o.Former.WhoSees(ctx, id, nonce)
	if member != "" {
		m.refusals.Store(name, failure.New(errInUse, member+" confirms it. For a restore drill, configure a copy of the store and "+
			"restart this node. To replace the original cluster, stop all of its nodes and then restart this one. "+
			"If that node is stolen, restore with --new-secrets --force"))
	}
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), ownerCheckTimeout) // the refusal can end ctx
	defer cancel()
	if err := s.Delete(cleanup, key); err != nil {
		m.o.Log.Warn("could not delete a probe object", "store", name, "key", key, "error", err)
	}
	if err := m.refusal(name); err != nil {
		return err
	}
	return ctx.Err() // the members may have had no time to answer
}

// refusal returns errInUse, with details, once a former member has confirmed that it uses the store.
func (m *Manager) refusal(name string) error {
	value, _ := m.refusals.Load(name)
	err, _ := value.(error)
	return err
}

// SeesProbe reports whether this node has the store in service and finds there the probe object of another node.
func (m *Manager) SeesProbe(ctx context.Context, id gallery.StoreID, writer gallery.NodeID, nonce string) (bool, error) {
	s, ok := m.inUse.Load(id)
	if !ok || !gallery.ValidID(nonce) {
		return false, nil
	}
	_, err := s.(blobstore.Store).Stat(ctx, probeKey(writer, nonce))
	if errors.Is(err, blobstore.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}
