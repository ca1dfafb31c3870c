package simulation

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cluster/port"
	"loggia/gallery"
	"loggia/node"
	"loggia/node/config"
	"loggia/node/data/catalog"
	"loggia/node/member"
	"loggia/node/operatortoken"
	"loggia/node/recovery"
	"loggia/transfer/repository"
)

func (c *cluster) backupIn(region string) (backup []byte) {
	c.asUserIn(region, func(cl *client.Client) {
		stream, err := cl.Backup(c.t.Context())
		c.require(err)
		backup, err = io.ReadAll(stream)
		c.require(errors.Join(err, stream.Close()))
	})
	return backup
}

// recoverWithNewSecrets does what loggia operator recover --new-secrets --yes --hold-downloads=false does.
func (c *cluster) recoverWithNewSecrets(m *machine) {
	survivor, err := recovery.Open(member.Dir(m.conf.Data), slog.New(slog.DiscardHandler))
	c.require(err)
	plan, err := survivor.PlanNewSecrets(nil)
	c.require(err)
	plan.HoldDownloads = false
	c.require(errors.Join(survivor.Recover(plan), survivor.Close()))
}

func (c *cluster) restoreInto(m *machine, backup []byte, o recovery.RestoreOptions) {
	c.require(os.RemoveAll(m.conf.Data))
	_, err := node.Restore(m.conf, "simulated", bytes.NewReader(backup), slog.New(slog.DiscardHandler), o)
	c.require(err)
}

// rejoinOthers starts the first node, and joins the others to it on their old stores. Clients keep their CA file.
func (c *cluster) rejoinOthers() {
	first := c.nodes[0]
	c.start(first)
	c.ready(first)
	token, err := os.ReadFile(first.Dir().TokenFile())
	c.require(err)
	c.token = strings.TrimSpace(string(token))
	for _, m := range c.nodes[1:] {
		c.asUserIn(first.region, func(cl *client.Client) {
			join, err := cl.JoinToken(c.t.Context(), v1.JoinTokenRequest{Region: m.region, Seat: "voter", TTL: "1h"})
			c.require(errors.Join(err, os.RemoveAll(m.conf.Data)))
			m.conf.Cluster.Token = join.Token
		})
		c.start(m)
		c.ready(m)
	}
}

// withReleaseIn2027 is withRelease at a time when generations follow the clock, as they do outside the simulation.
func withReleaseIn2027(t *testing.T, test func(c *cluster, e *entry)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)))
		c := found(t, 1, soleVoter...)
		c.prepare()
		var e *entry
		c.asUserIn("a", func(cl *client.Client) { e = c.publishTo(cl, 1, "a", "b") })
		test(c, e)
	})
}

// keepOnlyFirstWithNewSecrets leaves a cluster of one node, which a store can stop more easily than a larger one.
func (c *cluster) keepOnlyFirstWithNewSecrets() {
	c.powerOff(c.nodes...)
	c.nodes = c.nodes[:1]
	c.recoverWithNewSecrets(c.nodes[0])
	c.rejoinOthers()
}

// restoredBeside returns a stopped node of another cluster, which has the stores and the configuration of m.
func (c *cluster) restoredBeside(m *machine, backup []byte, o recovery.RestoreOptions) *machine {
	c.moves++
	other := &machine{name: fmt.Sprint("restored", c.moves), region: m.region, ip: fmt.Sprint("10.0.8.", c.moves), conf: m.conf}
	other.host, other.conf.Data, other.conf.Backups = c.net.Host(other.ip), filepath.Join(c.dir, other.name), config.Backups{}
	other.conf.Listen, other.conf.Gossip.Listen = other.ip+":"+apiPort, fmt.Sprintf("%s:%d", other.ip, rumours)
	other.conf.Advertise, other.conf.Gossip.Advertise = other.conf.Listen, other.conf.Gossip.Listen
	c.restoreInto(other, backup, o)
	c.t.Cleanup(func() { c.switchOff(other) })
	return other
}

// checkNoPeer asserts that the certificate in a data directory opens no connection between nodes, in either role.
func (c *cluster) checkNoPeer(stolen *machine) {
	c.t.Helper()
	dir := member.Dir(stolen.conf.Data)
	id, err := dir.Load()
	c.require(err)
	files, err := member.OpenCredentials(dir, id, slog.New(slog.DiscardHandler))
	c.require(err)
	for _, m := range c.nodes {
		// The copy trusts the node, so that the node's own check decides.
		current, err := m.Dir().Load()
		c.require(err)
		own, err := member.OpenCredentials(m.Dir(), current, slog.New(slog.DiscardHandler))
		c.require(err)
		credentials := files.Current()
		credentials.CA = own.Current().CA
		conn, _, err := port.Network{Dial: stolen.host.Dial}.DialAs(c.t.Context(), credentials, m.conf.Advertise)
		c.require(err)
		c.require(conn.SetReadDeadline(time.Now().Add(time.Second)))
		if _, err := conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			c.t.Errorf("%s accepts a certificate of the old CA", m.name)
		}
		conn.Close()

		c.require(dir.SaveListenAddress(m.conf.Advertise))
		request := operatortoken.Request{Dir: dir, Name: "thief", Network: port.Network{Dial: stolen.host.Dial}}
		if _, err := request.Send(c.t.Context()); err == nil {
			c.t.Errorf("%s has issued a token to the old directory", m.name)
		}
	}
}

func (c *cluster) rotateCA(step string) (err error) {
	c.asUserIn("a", func(cl *client.Client) {
		_, err = cl.RotateKey(c.t.Context(), v1.RotateRequest{Key: v1.RotateCA, Step: step})
	})
	return err
}

func TestNewSecretsLockOutTheOldDirectory(t *testing.T) {
	withRelease(t, soleVoter, func(c *cluster, e *entry) {
		c.require(c.rotateCA(v1.RotatePrepare)) // the thief has both CAs
		stolen, oldOperator := c.cloneMachine(c.nodes[0]), c.client("a")
		defer oldOperator.Close()
		unused := c.spareMachine(c.issueJoinToken(oldOperator))

		c.powerOff(c.nodes...)
		c.recoverWithNewSecrets(c.nodes[0])
		c.recoverWithNewSecrets(c.nodes[0])
		c.rejoinOthers()
		c.boot(stolen)
		c.supervise(30*time.Second, stolen)

		if _, err := oldOperator.Members(c.t.Context()); !errors.Is(err, gallery.ErrUnauthenticated) {
			t.Errorf("the old operator token: %v", err)
		}
		world := node.World{Network: port.Network{Dial: unused.host.Dial}}
		if _, err := node.StartIn(c.t.Context(), world, unused.conf, "simulated", slog.New(slog.DiscardHandler)); err == nil {
			t.Error("an old join token admits a node")
		}
		c.checkNoPeer(stolen)
		if err := c.rotateCA(v1.RotateAbort); !errors.Is(err, gallery.ErrConflict) {
			t.Errorf("abort: %v", err)
		}
		for _, m := range c.nodes {
			c.checkServes(m, e) // with the old CA file
		}

		c.keys(c.nodes[0].Dir())
		c.require(c.rotateCA(v1.RotateActivate))
		c.checkNoPeer(stolen)
		c.require(c.rotateCA(v1.RotateRetire))
		c.restartAll(c.nodes...)
		c.checkUnharmed(c.nodes...)
	})
}

func TestNewSecretsTakeOverLaterChanges(t *testing.T) {
	withRelease(t, soleVoter, func(c *cluster, e *entry) {
		backup := c.backupIn("a")
		c.revokeIn("a", e)
		c.powerOff(c.nodes...)
		c.restoreInto(c.nodes[0], backup, recovery.RestoreOptions{NewSecrets: true})
		c.rejoinOthers()
		c.checkTakeoverLists("revocation")
	})
}

func (c *cluster) ownerOfStore(region string) repository.Identity {
	owner, err := repository.ReadIdentity(c.t.Context(), c.regions[region].store)
	c.require(err)
	return owner
}

// supersedeWithEarlierBackup replaces the secrets and stops the cluster. A backup from before that then runs on its store.
func (c *cluster) supersedeWithEarlierBackup() (restored *machine, previous repository.Identity) {
	backup := c.backupIn("a")
	c.keepOnlyFirstWithNewSecrets()
	<-time.After(10 * time.Second)
	previous = c.ownerOfStore("a")
	c.powerOff(c.nodes[0])
	restored = c.restoredBeside(c.nodes[0], backup, recovery.RestoreOptions{NewSecrets: true})
	c.start(restored)
	c.ready(restored)
	<-time.After(30 * time.Second)
	return restored, previous
}

func TestAbandonedClusterLeavesTheStore(t *testing.T) {
	withReleaseIn2027(t, func(c *cluster, _ *entry) {
		live, _ := c.supersedeWithEarlierBackup()
		objects := func() string { return fmt.Sprint(c.ownerOfStore("a"), c.objectsIn("a", catalog.Prefix)) }
		before, abandoned := objects(), c.nodes[0]
		c.boot(abandoned)
		c.supervise(30*time.Second, abandoned)
		if abandoned.Node != nil && abandoned.Ready() == nil || objects() != before {
			t.Error("the abandoned cluster uses the store")
		}
		c.require(live.Ready())
	})
}

// Release 0.10.0 took a store back by overwriting its identity, and left the index segments of the later generation.
func TestStoreThatWasTakenBackCollects(t *testing.T) {
	withReleaseIn2027(t, func(c *cluster, e *entry) {
		other, previous := c.supersedeWithEarlierBackup()
		c.powerOff(other)
		c.require(c.regions["a"].store.Delete(c.t.Context(), repository.IdentityKey))
		c.require(repository.WriteIdentity(c.t.Context(), c.regions["a"].store, previous))
		c.start(c.nodes[0])
		c.checkServes(c.nodes[0], e)
		<-time.After(30 * time.Second)
		c.asUserIn("a", func(cl *client.Client) {
			c.require(cl.SwitchCollection(c.t.Context(), false))
			asked, err := cl.Collect(c.t.Context(), v1.CollectRequest{Region: "a"})
			c.require(err)
			if run := c.awaitCollection(cl, "a", asked); run.Reason != "" {
				t.Errorf("the collection has stopped: %+v", run)
			}
		})
	})
}

func TestRestoreWithNewSecretsSparesAStoreInService(t *testing.T) {
	withReleaseIn2027(t, func(c *cluster, _ *entry) {
		takes := func(drill *machine) bool {
			before := c.ownerOfStore("a")
			c.start(drill)
			<-time.After(15 * time.Second)
			c.powerOff(drill)
			return c.ownerOfStore("a") != before
		}
		restore := func(o recovery.RestoreOptions) *machine { return c.restoredBeside(c.nodes[0], c.backupIn("a"), o) }
		if takes(restore(recovery.RestoreOptions{NewSecrets: true})) {
			t.Error("a restore has taken the store")
		}
		rehearsal := restore(recovery.RestoreOptions{})
		c.recoverWithNewSecrets(rehearsal)
		if takes(rehearsal) {
			t.Error("a drill that has replaced its secrets afterwards has taken the store")
		}
		c.keepOnlyFirstWithNewSecrets()
		if takes(restore(recovery.RestoreOptions{NewSecrets: true})) {
			t.Error("a restore has taken the store of a cluster whose active CA is exposed")
		}
		if !takes(restore(recovery.RestoreOptions{NewSecrets: true, Force: true})) {
			t.Error("a forced restore has not taken the store")
		}
	})
}

// A cluster whose secrets were replaced still gives its stores up to its own restored backup.
func TestSuccessorOfNewSecretsKeepsTheStore(t *testing.T) {
	for _, successor := range []recovery.RestoreOptions{{}, {NewSecrets: true}} {
		t.Run(fmt.Sprint("with new secrets: ", successor.NewSecrets), func(t *testing.T) {
			withReleaseIn2027(t, func(c *cluster, _ *entry) {
				first := c.nodes[0]
				c.keepOnlyFirstWithNewSecrets()
				next := c.restoredBeside(first, c.backupIn("a"), successor)
				c.powerOff(first)
				c.start(next)
				c.ready(next)
				<-time.After(10 * time.Second)

				before := c.objectsIn("a", "loggia.")
				c.boot(first)
				c.supervise(30*time.Second, first)
				if first.Node != nil && first.Ready() == nil || fmt.Sprint(before) != fmt.Sprint(c.objectsIn("a", "loggia.")) {
					t.Error("the replaced node has taken the store back")
				}
				c.require(next.Ready())
			})
		})
	}
}
