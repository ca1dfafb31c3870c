package member_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/authn"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
	"loggia/node/member"
	"loggia/testing/harness/memservice"
)

// joinFixture is a cluster with one join token, and the request of a node that has it.
type joinFixture struct {
	*memservice.Cluster
	t       *testing.T
	token   gallery.TokenID
	request member.JoinRequest
}

func newJoinFixture(t *testing.T, c *memservice.Cluster, creator *gallery.Creator) joinFixture {
	f := joinFixture{Cluster: c, t: t, token: gallery.TokenID(member.NewID())}
	f.request = member.JoinRequest{Token: string(f.token), Secret: []byte(member.NewID()),
		Node: gallery.Node{ID: gallery.NodeID(member.NewID()), Region: "east", Address: "east:7443", Seat: gallery.SeatStandby}}
	c.Apply(&command.JoinTokenPut{Token: gallery.JoinToken{ID: f.token, Hash: digest.Of(f.request.Secret), Region: "east",
		Seat: gallery.SeatStandby, Expires: time.Now().Add(time.Hour), Uses: 1, Creator: creator}})
	return f
}

// expect checks that the handler refuses the request with the given text, or admits it if that is empty.
func (f joinFixture) expect(refusal string) {
	f.t.Helper()
	handler := member.JoinHandler{State: f.Machine, Tokens: f.Services.Cluster}
	err := handler.Admit(f.t.Context(), f.request)
	if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
		f.t.Errorf("got %v, want %q", err, refusal)
	}
}

// apply proposes the join without the handler's check.
func (f joinFixture) apply() error {
	result, err := f.Propose(f.t.Context(), command.Header{RequestID: f.request.ID(), Time: time.Now()},
		&command.NodeJoin{Node: f.request.Node, Token: f.token, Hash: digest.Of(f.request.Secret)})
	f.Must(nil, err)
	return result.Failure()
}

// rotateCA runs the last two steps of a rotation, between which the token must still work.
func (f joinFixture) rotateCA() {
	old, next := &gallery.SealedKey{Key: []byte("old")}, &gallery.SealedKey{Key: []byte("new"), Cert: []byte("new")}
	old.Cert = f.Machine.View().Cluster().CACert
	f.Apply(&command.ClusterSetKeys{Keys: gallery.ClusterKeys{Serial: 2, CA: gallery.KeySet{Active: next, Previous: old}}})
	f.expect("")
	f.Apply(&command.ClusterSetKeys{Keys: gallery.ClusterKeys{Serial: 3, CA: gallery.KeySet{Active: next}}})
}

func clusterWithCA(t *testing.T, version uint32) *memservice.Cluster {
	c := memservice.NewAt(t, version)
	first := &gallery.SealedKey{Key: []byte("old"), Cert: []byte("old")}
	c.Apply(&command.ClusterSetGeneration{Generation: 2})
	c.Apply(&command.ClusterSetKeys{Keys: gallery.ClusterKeys{Serial: 1, CA: gallery.KeySet{Active: first}}})
	<-time.After(time.Second) // in virtual time, so that later tokens are newer than the recovery
	return c
}

func TestEndOfANodeJoinToken(t *testing.T) {
	for _, end := range []struct {
		refusal string
		byApply bool
		cause   func(joinFixture, *gallery.Creator)
	}{
		{"revoked", true, func(f joinFixture, _ *gallery.Creator) {
			f.Must(nil, f.Services.Cluster.RevokeJoinToken(f.Operator, f.token))
		}},
		{"expired at", true, func(joinFixture, *gallery.Creator) { <-time.After(time.Hour) }},
		{"restored", true, func(f joinFixture, _ *gallery.Creator) { f.Apply(&command.ClusterSetGeneration{Generation: 9}) }},
		{"CA was retired", true, func(f joinFixture, _ *gallery.Creator) { f.rotateCA() }},
		{"creator", false, func(f joinFixture, c *gallery.Creator) { f.Apply(&command.AccessTokenDelete{ID: c.Token}) }},
		{"creator", false, func(f joinFixture, c *gallery.Creator) {
			role := f.Machine.View().AssignmentsOf(c.Principal)[0]
			f.Apply(&command.AssignmentDelete{Scope: role.Scope, ID: role.ID})
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := clusterWithCA(t, command.CurrentVersion)
			owner, _ := authn.From(c.As("", "Owner", "/"))
			creator := &gallery.Creator{Principal: owner.ID, Token: gallery.TokenID(member.NewID())}
			c.Apply(&command.AccessTokenPut{Token: gallery.AccessToken{
				ID: creator.Token, Hash: digest.Of(nil), Name: "owner", Principal: "owner", Owner: owner.ID}})
			f := newJoinFixture(t, c, creator)
			f.expect("")
			end.cause(f, creator)
			f.expect(end.refusal)
			if end.byApply && f.apply() == nil {
				t.Errorf("%s: apply admits the node", end.refusal)
			}
		})
	}
}

func TestJoinTokenOfAnEarlierRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clusterWithCA(t, feature.NodeJoinTerms-1)
		revived := newJoinFixture(t, c, nil)
		revived.expect("")
		c.Apply(&command.ClusterSetGeneration{Generation: 9})
		revived.expect("restored")

		time.Sleep(time.Second)
		used, unused := newJoinFixture(t, c, nil), newJoinFixture(t, c, nil)
		c.Apply(&command.ClusterSetVersion{Version: feature.NodeJoinTerms})
		revived.expect("restored")
		used.expect("")
		c.Must(nil, used.apply())
		unused.rotateCA()
		unused.expect("invalid")
	})
}

func TestOnlyAMemberRepeatsItsJoin(t *testing.T) {
	f := newJoinFixture(t, memservice.New(t), nil)
	f.Must(nil, f.apply())
	f.expect("")
	f.Apply(&command.NodeRemove{ID: f.request.Node.ID})
	f.expect("already used")
}
