package node

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/v1"
	"loggia/cluster/pki"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/auth/tokens"
)

// restartThird stops the third node, calls meanwhile, and starts it again.
func (c *simulatedCluster) restartThird(meanwhile func(*Node)) *Node {
	old := c.nodes[2]
	c.must(old.Stop())
	meanwhile(old)
	c.nodes = c.nodes[:2]
	n := c.startIn(string(old.dir), 3, map[string]string{})
	c.must(n.Ready())
	return n
}

func (c *simulatedCluster) rotate(key string, steps ...string) {
	c.t.Helper()
	for _, step := range steps {
		_, err := c.client.RotateKey(c.t.Context(), v1.RotateRequest{Key: key, Step: step})
		c.must(err)
	}
}

func (c *simulatedCluster) expectFileProblems(n *Node, count int) {
	c.t.Helper()
	<-time.After(fileCheckInterval + time.Second)
	if got := n.files.Problems(); len(got) != count {
		c.t.Fatalf("want %d problems, got %+v", count, got)
	}
}

func TestClusterSurvivesKeysSealedWithADamagedSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t)
		leader, wrong := c.nodes[0], make([]byte, pki.SecretSize)
		gossip, err := pki.SealGossipKey(leader.id.Gossip, wrong)
		c.must(err)
		ca, err := pki.NewCA(string(leader.id.Cluster), time.Now())
		c.must(err)
		caKey, err := ca.Seal(wrong)
		c.must(err)
		signing, err := tokens.NewSigningKey(wrong, time.Now())
		c.must(err)
		keys := leader.machine.View().Cluster().CurrentKeys()
		keys.Serial++
		keys.CA = gallery.KeySet{Active: &gallery.SealedKey{Key: caKey, Cert: ca.CertPEM()}, Previous: keys.CA.Active}
		keys.Gossip = gallery.KeySet{Active: &gallery.SealedKey{Key: gossip}, Next: &gallery.SealedKey{Key: gossip}}
		for _, body := range []command.Command{&command.ClusterSetKeys{Keys: keys}, &command.SigningKeyPut{Key: signing}} {
			result, err := leader.proposer.Propose(t.Context(), command.Header{Principal: "test"}, body)
			c.must(err)
			c.must(result.Failure())
		}
		<-time.After(time.Second)
		n := c.restartThird(func(*Node) {})
		c.expectFileProblems(n, 2)
		if n.gossip.State(string(leader.ID())) != "alive" || n.machine.View().SigningKey(signing.ID) != nil {
			t.Error("gossip must go on, and the signing key must be deleted")
		}
		c.rotate(v1.RotateCA, v1.RotateAbort)
		c.rotate(v1.RotateGossip, v1.RotatePrepare, v1.RotateActivate, v1.RotateRetire)
		c.expectFileProblems(n, 0)
	})
}

func TestIdentityFileIsWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t)
		path := filepath.Join(string(c.nodes[2].dir), "node.json")
		c.must(os.WriteFile(path, []byte("damaged"), 0o600))
		c.expectFileProblems(c.nodes[2], 0)
		n := c.restartThird(func(old *Node) {
			id, err := old.dir.Load()
			c.must(err)
			id.Gossip[0]++
			withoutChecksum, err := json.Marshal(id)
			c.must(err)
			c.must(os.WriteFile(path, withoutChecksum, 0o600))
		})
		c.expectFileProblems(n, 1)
		c.rotate(v1.RotateGossip, v1.RotatePrepare, v1.RotateActivate, v1.RotateRetire)
		if c.expectFileProblems(n, 0); n.gossip.State(string(c.nodes[0].ID())) != "alive" {
			t.Error("the rotation did not repair gossip")
		}
	})
}

func TestOutdatedAppliedFileIsNotResumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t)
		path := filepath.Join(c.nodes[2].dir.Raft(), "applied")
		outdated, err := os.ReadFile(path)
		c.must(err)
		c.must(c.client.HoldExpiry(t.Context(), "a later write"))
		<-time.After(time.Second)
		if c.restartThird(func(*Node) { c.must(os.WriteFile(path, outdated, 0o600)) }).raft.raft.Resumed() {
			t.Error("the node would serve its old state without a leader")
		}
	})
}
