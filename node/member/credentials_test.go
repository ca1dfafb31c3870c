package member

import (
	"crypto/x509"
	"log/slog"
	"os"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/cluster/pki"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/nodetest"
)

func bootstrapped(t *testing.T) *Credentials {
	t.Helper()
	dir := Dir(t.TempDir())
	id, err := Found(Local{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	return reopen(t, &Credentials{dir: dir, id: id})
}

func reopen(t *testing.T, c *Credentials) *Credentials {
	t.Helper()
	c, err := OpenCredentials(c.dir, c.id, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestCrashDuringRenewalLeavesAMatchingPair(t *testing.T) {
	c := bootstrapped(t)
	oldCert := c.current.Load().cert
	if err := c.Update(nil, []string{"new.example"}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(c.dir.path(certFile), oldCert, 0o600); err != nil {
		t.Fatal(err)
	}
	if leaf := reopen(t, c).Current().Cert.Leaf; leaf == nil || leaf.VerifyHostname("new.example") != nil {
		t.Error("the new certificate was not loaded")
	}
}

func TestRenewalAfterTwoThirds(t *testing.T) {
	for days, want := range map[int]bool{-1: true, 0: false, 59: false, 61: true, 400: true} {
		c := bootstrapped(t)
		before := c.Current().Cert.Leaf
		c.clock = nodetest.Clock(func() time.Time { return time.Now().AddDate(0, 0, days) })
		if err := c.Update(nil, nil); err != nil || before.Equal(c.Current().Cert.Leaf) == want {
			t.Errorf("day %d: want renewal %v; error %v", days, want, err)
		}
	}
}

func TestOldCAIsTrustedUntilRetired(t *testing.T) {
	c := bootstrapped(t)
	oldChain := []*x509.Certificate{c.Current().Cert.Leaf}
	trustsOld := func(keys gallery.ClusterKeys) bool {
		if err := c.Update(&gallery.Cluster{Generation: 1, Keys: &keys}, nil); err != nil {
			t.Fatal(err)
		}
		c = reopen(t, c)
		current := c.Current()
		_, err := pki.VerifyAny(oldChain, append(current.OtherCAs, current.CA), current.Cluster,
			x509.ExtKeyUsageClientAuth, time.Now())
		return err == nil
	}
	rotation, original := Rotation{Identity: c.id, Clock: steady.System{}}, c.Keyring().ClusterKeys
	keys := original
	for _, step := range []string{v1.RotatePrepare, v1.RotateActivate, v1.RotateRetire} {
		var err error
		if keys.CA, err = advance(keys.CA, step, rotation.prepareCA); err != nil {
			t.Fatal(err)
		}
		keys.Serial++
		if got := trustsOld(keys); got != (step != v1.RotateRetire) {
			t.Errorf("after %s: trusts the old CA = %v", step, got)
		}
	}
	if trustsOld(original) {
		t.Error("replaying the log brought the retired CA back")
	}
}

func TestLostKeyringAdmitsOnlyALaterCA(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	later := &x509.Certificate{NotBefore: now.Add(-365 * day), NotAfter: now.Add(day + pki.CALife)}
	for name, life := range map[string]time.Duration{"of release 0.9.0": pki.CALife, "that was extended": 2 * pki.CALife} {
		earlier := &x509.Certificate{NotBefore: now.Add(-10 * time.Minute), NotAfter: now.Add(life)}
		if lost := (Keyring{}); lost.admitsNodes(earlier, later) || !lost.admitsNodes(later, earlier) {
			t.Errorf("a CA %s counts as the later one", name)
		}
	}
}
