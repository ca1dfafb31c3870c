package recovery

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/node/auth/tokens"
)

func applyAll(t *testing.T, m *machine.Machine, requestID string, commands ...command.Command) {
	t.Helper()
	for _, c := range commands {
		data, err := command.Encode(command.Header{RequestID: requestID, Principal: "test", Time: time.Unix(1, 0)}, c)
		if err != nil {
			t.Fatal(err)
		}
		if r := m.Apply(m.View().Index()+1, 1, data).(command.Result); r.Failure() != nil {
			t.Fatalf("%s: %v", c.Kind(), r.Failure())
		}
	}
}

// The leader answers a repeated join request with the cluster secret, although its token is used up.
func TestNewSecretsForgetJoinRequests(t *testing.T) {
	m := founded(t, cluster)
	applyAll(t, m, "", &command.ClusterSetVersion{Version: command.CurrentVersion})
	applyAll(t, m, "join", &command.NodeJoin{Node: testMember(west, "west", gallery.SeatVoter)})
	applyAll(t, m, "other", &command.ClusterSetCollection{Off: true})
	keys := gallery.ClusterKeys{Serial: 1, CA: gallery.KeySet{Active: &gallery.SealedKey{Key: []byte("new")}}}
	applyAll(t, m, "", &command.SecretsReplace{Keys: keys})
	if v := m.View(); v.Request("join") != nil || v.Request("other") == nil {
		t.Errorf("stored results: join %v, other %v", v.Request("join"), v.Request("other"))
	}
}

func TestRestoredClusterNeverSignsWithAKeyOfTheOriginal(t *testing.T) {
	m, secret := founded(t, cluster), make([]byte, 32)
	applyAll(t, m, "", &command.ClusterSetVersion{Version: command.CurrentVersion})
	current := gallery.SigningKey{}
	for _, from := range []time.Duration{time.Hour, -time.Hour} {
		var err error
		if current, err = tokens.NewSigningKey(secret, time.Now().Add(from)); err != nil {
			t.Fatal(err)
		}
		applyAll(t, m, "", &command.SigningKeyPut{Key: current})
	}
	steps, err := ownSigningKey(m.View(), secret)
	if err != nil {
		t.Fatal(err)
	}
	applyAll(t, m, "", steps...)
	keys := m.View().SigningKeys()
	_, _, dropped := tokens.Rotation(keys, time.Now().Add(2*time.Hour))
	if len(keys) != 2 || len(dropped) != 1 || dropped[0] != current.ID {
		t.Errorf("%d keys, and %v is dropped later; want a new key, and %s until its logins have expired", len(keys), dropped, current.ID)
	}
}
