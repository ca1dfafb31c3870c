package machine_test

import (
	"bytes"
	"errors"
	"testing"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/fsm/state"
	"loggia/gallery"
)

func TestNewerClusterVersionIsRefused(t *testing.T) {
	newer := gallery.Cluster{ID: id[gallery.ClusterID](1, 1), Tenant: tenant, Subscription: sub, Generation: 1,
		Version: command.CurrentVersion + 1}
	for _, c := range []command.Command{
		&command.ClusterInit{Cluster: newer}, &command.ClusterSetVersion{Version: newer.Version},
	} {
		entry, err := command.Encode(command.Header{Time: epoch0}, c)
		if err != nil {
			t.Fatal(err)
		}
		result := machine.New().Apply(1, 1, entry)
		if fatal, ok := result.(*command.FatalError); !ok || !errors.Is(fatal, gallery.ErrNotAllowed) {
			t.Errorf("%s: %v, want a fatal error", c.Kind(), result)
		}
	}

	s := state.New()
	tx := s.Begin(1, 1, epoch0)
	state.Put(tx, &newer)
	var snapshot bytes.Buffer
	if err := errors.Join(tx.Commit(), s.View().Write(&snapshot)); err != nil {
		t.Fatal(err)
	}
	m := machine.New()
	if err := m.Restore(&snapshot); !errors.Is(err, gallery.ErrNotAllowed) || m.View().Cluster() != nil {
		t.Errorf("restore: %v", err)
	}
}
