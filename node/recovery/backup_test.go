package recovery

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"time"

	"loggia/cluster/pki"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/fsm/state"
	"loggia/gallery"
)

const cluster gallery.ClusterID = "00000000-0000-4000-8000-000000000001"

// founded returns a state machine with a bootstrapped cluster.
func founded(t testing.TB, id gallery.ClusterID) *machine.Machine {
	t.Helper()
	m := machine.New()
	b, err := command.Encode(command.Header{Principal: "test", Time: time.Unix(0, 0)}, &command.ClusterInit{Cluster: gallery.Cluster{ID: id, Tenant: gallery.TenantID(id),
		Subscription: gallery.SubscriptionID(id), CACert: []byte("cert"), CAKey: []byte("key"), Generation: 1, Version: 1}})
	if err != nil {
		t.Fatal(err)
	}
	if r, ok := m.Apply(1, 1, b).(command.Result); !ok || r.Failure() != nil {
		t.Fatal(r.Failure())
	}
	return m
}

func written(t testing.TB, s Secrets) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := WriteBackup(&b, s, founded(t, cluster).Snapshot()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestBackup(t *testing.T) {
	want := Secrets{Cluster: cluster, Secret: []byte("secret"), Gossip: []byte("gossip")}
	m := machine.New()
	got, err := ReadBackup(bytes.NewReader(written(t, want)), m)
	if err != nil || got.Cluster != want.Cluster || string(got.Secret)+string(got.Gossip) != "secretgossip" {
		t.Errorf("%+v, %v", got, err)
	}
	_, before := founded(t, cluster).Hash()
	if _, after := m.Hash(); after != before {
		t.Errorf("the state has hash %s, and had %s", after, before)
	}
}

// Backups of earlier releases must stay readable.
func TestGolden(t *testing.T) {
	const want = "loggiabk\x00\x01\x00\x00\x00\x52" + `{"cluster":"00000000-0000-4000-8000-000000000001","secret":"AQI=","gossip":"Aw=="}`
	if got := string(written(t, Secrets{Cluster: cluster, Secret: []byte{1, 2}, Gossip: []byte{3}})); !strings.HasPrefix(got, want) {
		t.Errorf("a backup begins with %q, want %q", got[:len(want)], want)
	}
}

func TestRefused(t *testing.T) {
	whole := written(t, Secrets{Cluster: cluster})
	edit := func(f func(b []byte) []byte) []byte { return f(bytes.Clone(whole)) }
	for name, c := range map[string]struct {
		b    []byte
		want error
		says string
	}{
		"nothing":              {nil, ErrFormat, "is truncated"},
		"something else":       {[]byte("a file that is no backup at all"), ErrFormat, "header is missing"},
		"a newer version":      {edit(func(b []byte) []byte { b[9] = 3; return b }), ErrFormat, "version 3"},
		"more secrets":         {edit(func(b []byte) []byte { binary.BigEndian.PutUint32(b[10:], 1<<30); return b }), ErrFormat, "at most"},
		"a flipped bit":        {edit(func(b []byte) []byte { b[20] ^= 1; return b }), ErrFormat, "damaged"},
		"half of the secrets":  {whole[:40], ErrFormat, "is truncated"},
		"no state":             {whole[:bytes.Index(whole, []byte("loggiafs"))], state.ErrSnapshot, ""},
		"half of the state":    {whole[:len(whole)-10], state.ErrSnapshot, ""},
		"of another cluster":   {written(t, Secrets{Cluster: "another"}), ErrFormat, "another"},
		"a flip in the state":  {edit(func(b []byte) []byte { b[len(b)-40] ^= 1; return b }), state.ErrSnapshot, ""},
		"a flip at its digest": {edit(func(b []byte) []byte { b[len(b)-1] ^= 1; return b }), state.ErrSnapshot, ""},
	} {
		if _, err := ReadBackup(bytes.NewReader(c.b), machine.New()); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Any backup that can be read is written back unchanged.
func FuzzRead(f *testing.F) {
	f.Add(written(f, Secrets{Cluster: cluster, Secret: []byte("s"), Gossip: []byte("g")}))
	f.Add([]byte(magic))
	f.Fuzz(func(t *testing.T, b []byte) {
		m := machine.New()
		s, err := ReadBackup(bytes.NewReader(b), m)
		if err != nil {
			return
		}
		var again bytes.Buffer
		if err := WriteBackup(&again, s, m.Snapshot()); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadBackup(&again, machine.New()); err != nil {
			t.Errorf("rewritten: %v", err)
		}
	})
}

func TestInspectAndVerify(t *testing.T) {
	secret := make([]byte, pki.SecretSize)
	backup := func(clusterVersion uint32, stored []byte) []byte {
		ca, err := pki.NewCA(string(cluster), time.Now())
		if err != nil {
			t.Fatal(err)
		}
		sealed, err := ca.Seal(secret)
		s := state.New()
		tx := s.Begin(1, 1, time.Unix(1, 0))
		state.Put(tx, &gallery.Cluster{ID: cluster, CACert: ca.CertPEM(), CAKey: sealed, Version: clusterVersion})
		var b bytes.Buffer
		if err := errors.Join(err, tx.Commit(), writeSecrets(&b, Secrets{Cluster: cluster, Secret: stored}, version), s.View().Write(&b)); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	expect := func(what string, b []byte, inspects, verifies bool) {
		t.Helper()
		_, err := VerifyBackup(bytes.NewReader(b))
		if inspected := (BackupSource{}).Verify(bytes.NewReader(b)); (inspected == nil) != inspects || (err == nil) != verifies {
			t.Fatalf("%s: inspect: %v; verify: %v", what, inspected, err)
		}
	}
	intact := backup(command.CurrentVersion, secret)
	expect("intact", intact, true, true)
	expect("of a newer cluster", backup(command.CurrentVersion+1, secret), true, false)
	expect("of a node with a damaged secret", backup(command.CurrentVersion, bytes.Repeat([]byte{1}, pki.SecretSize)), false, false)
	for i := 0; i < len(intact); i += 7 {
		changed := bytes.Clone(intact)
		changed[i] ^= 1
		expect("a changed byte", changed, false, false)
		expect("truncated", intact[:i], false, false)
	}
}
