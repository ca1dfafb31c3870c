package simulation

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"loggia/api/client"
	"loggia/node/member"
	"loggia/node/recovery"
)

// recoverWithDefaults does what loggia operator recover --yes does, and starts the node.
func (c *cluster) recoverWithDefaults(m *machine, lost ...string) {
	c.t.Helper()
	survivor, err := recovery.Open(member.Dir(m.conf.Data), slog.New(slog.DiscardHandler))
	c.require(err)
	plan, err := survivor.Plan(lost)
	c.require(err)
	c.require(errors.Join(survivor.Recover(plan), survivor.Close()))
	c.start(m)
	c.ready(m)
}

// checkHeldUntilResumed asserts that a node serves a version only once the operator has resumed downloads.
func (c *cluster) checkHeldUntilResumed(m *machine, e *entry) {
	c.t.Helper()
	<-time.After(30 * time.Second) // the store has rebuilt its index
	c.checkWithholds(e, m.region)
	c.asUserIn(m.region, func(cl *client.Client) { c.require(cl.ResumeDownloads(c.t.Context())) })
	c.checkServes(m, e)
}

func TestRecoveryHoldsDownloadsIfTheQuorumWentOnWithoutTheNode(t *testing.T) {
	withRelease(t, threeVoters, func(c *cluster, e *entry) {
		survivor := c.nodes[2]
		c.powerOff(survivor)
		c.revokeIn("a", e)
		c.powerOff(c.nodes[:2]...)
		c.recoverWithDefaults(survivor, "a", "b")
		c.checkHeldUntilResumed(survivor, e)
	})
}

func TestRecoveryOfARevertedSoleVoterHoldsDownloads(t *testing.T) {
	withRelease(t, soleVoter, func(c *cluster, e *entry) {
		voter := c.nodes[0]
		revert := c.snapshotDisks(voter)
		c.revokeIn("a", e)
		c.powerOff(c.nodes...)
		revert()
		c.boot(voter)
		c.supervise(90*time.Second, voter)
		c.checkFenced("loggia operator recover", voter)
		c.recoverWithDefaults(voter)
		c.checkHeldUntilResumed(voter, e)
	})
}

func TestRecoveryOfAnIntactSoleVoterKeepsServing(t *testing.T) {
	withRelease(t, soleVoter, func(c *cluster, e *entry) {
		voter := c.nodes[0]
		c.powerOff(voter)
		c.recoverWithDefaults(voter)
		c.checkServes(voter, e)
	})
}
