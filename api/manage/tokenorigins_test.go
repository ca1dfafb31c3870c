package manage_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/testing/harness/memservice"
)

func putToken(c *memservice.Cluster, h command.Header, token gallery.AccessToken) gallery.TokenID {
	token.ID = gallery.TokenID(uuid.NewString())
	token.Hash, token.Principal, h.Time = digest.Of([]byte(token.ID)), token.Name, time.Now()
	result, err := c.Propose(c.Operator, h, &command.AccessTokenPut{Token: token})
	c.Must(nil, err)
	c.Must(nil, result.Failure())
	return token.ID
}

func TestTokensOfANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := memservice.New(t)
		north, south := c.Machine.View().Nodes("north")[0].ID, c.Machine.View().Nodes("south")[0].ID
		putToken(c, command.Header{}, gallery.AccessToken{Name: "recorded", Node: north, Region: "north"})
		putToken(c, command.Header{}, gallery.AccessToken{Name: "expired", Node: north, Region: "north", Expires: time.Now().Add(time.Second)})
		// These are as earlier releases wrote them.
		putToken(c, command.Header{Principal: "founder"}, gallery.AccessToken{Name: "admin"})
		putToken(c, command.Header{Principal: "node " + string(south)}, gallery.AccessToken{Name: "issued"})
		putToken(c, command.Header{Origin: &gallery.Origin{CallerName: "admin"}}, gallery.AccessToken{Name: "admin-local"})
		time.Sleep(time.Minute)

		expect := func(node, region, want string) {
			t.Helper()
			tokens, err := c.Identity.NodeTokens(c.Operator, node, region)
			var names []string
			for _, token := range tokens {
				names = append(names, token.Name+map[bool]string{true: "?"}[token.Presumed])
			}
			if slices.Sort(names); strings.Join(names, " ") != want || err != nil {
				t.Errorf("node %q, region %q: got %v, %v; want %s", node, region, names, err, want)
			}
		}
		expect("north", "", "admin? recorded")
		expect("", "South", "admin? issued")
		c.Apply(&command.NodeRemove{ID: north})
		expect("", "north", "recorded")
		expect("", "south", "admin? issued")

		operator, owner := newCaller(c.Operator, t, c), newCaller(c.As("", "Owner", "/"), t, c)
		operator(200, "GET /tokens", "", `"node":"`+string(north)+`","region":"north"`)
		operator(400, "GET /node-tokens", "")
		operator(404, "GET /node-tokens?region=moon", "")
		owner(403, "GET /node-tokens?region=south", "")
	})
}

func TestTokenDependents(t *testing.T) {
	f := newHostsFixture(t)
	reader := f.withActions(memservice.Subscription.Scope(), "Loggia.Fleet/hosts/read")
	owner, _ := authn.From(f.As("", "Owner", "/"))
	owner.Token = putToken(f.Cluster, command.Header{}, gallery.AccessToken{Name: "leaver", Owner: owner.ID})
	spare := putToken(f.Cluster, command.Header{}, gallery.AccessToken{Name: "spare"})
	leaver := newCaller(authn.With(f.Operator, owner), t, f.Cluster)
	leaver(200, "PUT /galleries/g/images/i/mirror", `{"url":"https://images.example.org/a.raw"}`)
	f.joinToken(leaver, 1)

	request := fmt.Sprintf("GET /tokens/%s/dependents", owner.Token)
	f.operator(200, request, "", `"gallery":"g","image":"i"}]`, `"hiddenMirrors":0`, `"joinTokens":1`)
	if got, err := f.Identity.TokenDependents(reader, owner.Token); err != nil || len(got.Mirrors) > 0 || got.HiddenMirrors != 1 {
		t.Errorf("a caller who may not read the mirror gets %+v, %v", got, err)
	}
	f.operator(200, fmt.Sprintf("GET /tokens/%s/dependents", spare), "", `"mirrors":[]`, `"joinTokens":0`)
	newCaller(f.As("", "Owner", "/"), t, f.Cluster)(404, fmt.Sprintf("GET /tokens/%s/dependents", spare), "")
}
