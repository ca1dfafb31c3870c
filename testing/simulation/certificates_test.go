package simulation

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cluster/membership"
	"loggia/cluster/pki"
	"loggia/cluster/port"
	"loggia/cmd/loggia/workflow/doctor"
	"loggia/gallery"
	"loggia/node"
	"loggia/node/recovery"
)

func TestClusterRestartsAfterCertificatesExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1", "c1", "a2")
		members, removed := c.nodes[:3], c.nodes[3]
		cl := c.client("b")
		defer cl.Close()
		c.awaitGossip(cl, 4)
		id := removed.ID()
		c.powerOff(removed)
		c.require(cl.RemoveMember(t.Context(), string(id)))
		c.awaitGossip(cl, 3)
		c.powerOff(members...)

		// c1 gets the files of the first release, which kept the CA key only in the Raft log. It also has the key
		// of another certificate, as that release left it after a crash during renewal.
		dir := members[2].conf.Data
		key, _, err := pki.NewKey()
		c.require(err)
		c.require(os.WriteFile(filepath.Join(dir, "node.key"), key, 0o600))
		c.require(os.RemoveAll(filepath.Join(dir, "keyring.json")))
		c.require(os.RemoveAll(filepath.Join(dir, "raft", "applied")))

		time.Sleep(2 * pki.NodeLife)
		for _, m := range members {
			c.start(m)
		}
		for _, m := range members {
			c.ready(m)
		}
		c.issueJoinToken(cl)
		if c.tryStart(removed) == nil {
			t.Error("the removed node has started")
		}
		c.checkFenced("was removed from the cluster", removed)
		c.awaitGossip(cl, 3)
	})
}

// TestExpiredCAIsReplaced follows "The CA has expired" in docs/operations/certificates.md.
func TestExpiredCAIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1", "c1")
		outdated := c.client("b")
		defer outdated.Close()
		c.awaitGossip(outdated, 3)
		restart := func(pause time.Duration) {
			c.powerOff(c.nodes...)
			time.Sleep(pause)
			for _, m := range c.nodes {
				c.start(m)
			}
			for _, m := range c.nodes {
				c.ready(m)
			}
		}
		restart(pki.CALife - time.Minute)
		time.Sleep(2 * time.Minute) // the CA expires while the nodes run
		restart(0)
		_, err := outdated.Members(t.Context())
		if _, advice := doctor.ConnectionAdvice(err); err == nil || !strings.Contains(advice, "ca.crt") {
			t.Fatalf("a client with the expired CA gets %v, and the advice %q", err, advice)
		}

		bundle, err := os.ReadFile(c.nodes[0].Dir().CAFile())
		c.require(err)
		for _, step := range []string{v1.RotatePrepare, v1.RotateActivate, v1.RotateRetire} {
			c.require(os.WriteFile(c.ca, bundle, 0o600))
			cl := c.client("b")
			defer cl.Close()
			c.awaitGossip(cl, 3)
			keys, err := cl.RotateKey(t.Context(), v1.RotateRequest{Key: v1.RotateCA, Step: step})
			c.require(err)
			if expired := keys.CAs[0].Expires.Before(time.Now()); expired != (step == v1.RotatePrepare) {
				t.Errorf("after %s, the active CA is shown to expire at %v", step, keys.CAs[0].Expires)
			}
			bundle = nil
			for _, ca := range keys.CAs {
				bundle = append(bundle, ca.PEM...)
			}
		}
		c.require(os.WriteFile(c.ca, bundle, 0o600))
		restart(0)
		cl := c.client("b")
		defer cl.Close()
		c.joinWithToken(c.issueJoinToken(cl))
		c.awaitGossip(cl, 4)
	})
}

func TestKeyRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1", "c1")
		oldClient := c.client("b")
		defer oldClient.Close()
		c.awaitGossip(oldClient, 3)
		overlapToken, staleToken := c.issueJoinToken(oldClient), c.issueJoinToken(oldClient)
		cl := oldClient
		rotate := func(step string) (keys v1.ClusterKeys, err error) {
			for _, key := range []string{v1.RotateCA, v1.RotateCA, v1.RotateGossip} { // a step can be repeated
				if keys, err = cl.RotateKey(t.Context(), v1.RotateRequest{Key: key, Step: step}); err != nil {
					break
				}
			}
			return keys, err
		}
		succeeds := func(step, phase string) v1.ClusterKeys {
			t.Helper()
			keys, err := rotate(step)
			if err != nil || keys.CAPhase != phase || keys.GossipPhase != phase {
				t.Fatalf("%s: %+v, %v", step, keys, err)
			}
			return keys
		}
		refused := func(step, reason string) {
			t.Helper()
			if _, err := rotate(step); !errors.Is(err, gallery.ErrConflict) || !strings.Contains(err.Error(), reason) {
				t.Fatalf("%s: got %v, want a conflict about %q", step, err, reason)
			}
		}

		refused(v1.RotateActivate, "run prepare")
		succeeds(v1.RotatePrepare, v1.RotationPrepared)
		succeeds(v1.RotateAbort, v1.RotationIdle)

		absent, absentID := c.nodes[2], string(c.nodes[2].ID())
		c.powerOff(absent)
		keys := succeeds(v1.RotatePrepare, v1.RotationPrepared)
		newCA := keys.CAs[1].PEM
		c.require(os.WriteFile(c.ca, []byte(keys.CAs[0].PEM+newCA), 0o600))
		cl = c.client("b")
		defer cl.Close()
		refused(v1.RotateRetire, "run activate")
		refused(v1.RotateActivate, absentID)
		c.start(absent)
		c.ready(absent)

		succeeds(v1.RotateActivate, v1.RotationActivated)
		refused(v1.RotateAbort, "retire")
		refused(v1.RotatePrepare, "retire")
		c.joinWithToken(overlapToken)
		stream, err := cl.Backup(t.Context())
		c.require(err)
		backup, err := io.ReadAll(stream)
		c.require(errors.Join(err, stream.Close()))

		succeeds(v1.RotateRetire, v1.RotationIdle)
		c.joinWithToken(c.issueJoinToken(cl)) // this node replays the retired keys from the log
		c.awaitGossip(cl, 5)
		if tokens, err := cl.JoinTokens(t.Context()); err != nil || len(tokens) != 1 || tokens[0].Obstacle != "its CA was retired" {
			t.Errorf("the cluster has the join tokens %+v (%v)", tokens, err)
		}
		page, err := cl.Activity(t.Context(), v1.ActivityQuery{Scope: "/providers/Loggia.Cluster/keys"})
		c.require(err)
		oldCA := "CA " + keys.CAs[0].Fingerprint[:16]
		for _, note := range []string{"CA " + keys.CAs[1].Fingerprint[:16] + ": activate", oldCA + ": retire", "gossip key: abort"} {
			if !slices.ContainsFunc(page.Value, func(e gallery.Event) bool { return e.Note == note }) {
				t.Errorf("the activity log lacks %q: %+v", note, page.Value)
			}
		}
		late := c.spareMachine(staleToken)
		world := node.World{Network: port.Network{Dial: late.host.Dial}}
		_, err = node.StartIn(t.Context(), world, late.conf, "simulated", slog.New(slog.DiscardHandler))
		if !errors.Is(err, membership.ErrUntrusted) {
			t.Errorf("join with a token of the retired CA: %v", err)
		}

		c.powerOff(c.nodes...)
		for _, m := range c.nodes {
			c.start(m)
		}
		for _, m := range c.nodes {
			c.ready(m)
			if bundle, err := os.ReadFile(m.Dir().CAFile()); err != nil || string(bundle) != newCA {
				t.Errorf("%s trusts %s, want only the new CA (%v)", m.name, bundle, err)
			}
		}
		c.awaitGossip(cl, 5)
		if _, err := oldClient.Members(t.Context()); err == nil {
			t.Error("a client that trusts only the retired CA still connects")
		}

		// A backup from the middle of the rotation resumes it.
		c.powerOff(c.nodes...)
		restored := c.nodes[1]
		restored.conf.Data += "-restored"
		_, err = node.Restore(restored.conf, "simulated", bytes.NewReader(backup), slog.New(slog.DiscardHandler), recovery.RestoreOptions{})
		c.require(err)
		c.start(restored)
		c.ready(restored)
		c.joinWithToken(c.issueJoinToken(cl))
		refused(v1.RotatePrepare, "retire")
		succeeds(v1.RotateRetire, v1.RotationIdle)
		c.awaitGossip(cl, 2)
	})
}

func (c *cluster) require(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) powerOff(machines ...*machine) {
	for _, m := range machines {
		c.stop(m)
		m.Node = nil
	}
}

func (c *cluster) issueJoinToken(cl *client.Client) string {
	c.t.Helper()
	token, err := cl.JoinToken(c.t.Context(), v1.JoinTokenRequest{Region: "b", Seat: "standby", TTL: "1d"})
	c.require(err)
	return token.Token
}

// spareMachine configures one more node in region b, which joins through b1.
func (c *cluster) spareMachine(token string) *machine {
	seed, number := c.nodes[1], len(c.nodes)+1
	m := &machine{name: fmt.Sprintf("b%d", number), region: "b", ip: fmt.Sprintf("10.0.0.%d", number), conf: seed.conf}
	m.host = c.net.Host(m.ip)
	m.conf.Data = filepath.Join(c.dir, m.name)
	m.conf.Listen, m.conf.Gossip.Listen = m.ip+":"+apiPort, fmt.Sprintf("%s:%d", m.ip, rumours)
	m.conf.Advertise, m.conf.Gossip.Advertise = m.conf.Listen, m.conf.Gossip.Listen
	m.conf.Cluster.Join, m.conf.Cluster.Token = []string{seed.conf.Listen}, token
	return m
}

func (c *cluster) joinWithToken(token string) {
	c.t.Helper()
	m := c.spareMachine(token)
	c.nodes = append(c.nodes, m)
	c.start(m)
	c.ready(m)
}

// awaitGossip lets membership settle, then waits until there are exactly count members, all alive in gossip.
func (c *cluster) awaitGossip(cl *client.Client, count int) {
	c.t.Helper()
	time.Sleep(15 * time.Second)
	c.require(c.within(3*time.Minute, func() error {
		members, err := cl.Members(c.t.Context())
		silent := func(m v1.Member) bool { return m.Alive != "alive" }
		if err == nil && (len(members.Value) != count || slices.ContainsFunc(members.Value, silent)) {
			err = fmt.Errorf("want %d live members, got %+v", count, members.Value)
		}
		return err
	}))
}
