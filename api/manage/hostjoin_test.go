package manage_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/testing/harness/memservice"
)

func (f hostsFixture) joinToken(as caller, uses int) (token v1.HostJoinToken) {
	body := fmt.Sprintf(`{"scope":["g2"],"labels":{"ring":"shop"},"uses":%d}`, uses)
	f.Must(nil, json.Unmarshal([]byte(as(200, "POST /host-join-tokens", body)), &token))
	return token
}

// join expects an error with the text refusal, or success if that is empty. Each machine has its own secret.
func (f hostsFixture) join(token v1.HostJoinToken, name, machine, refusal string) string {
	f.t.Helper()
	secret := digest.Of([]byte(machine))
	got, err := f.Hosts.JoinHost(f.t.Context(), v1.HostJoinRequest{Secret: token.Secret, Name: name, HostSecret: secret[:]})
	if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
		f.t.Errorf("join of %s: got %v, want %q", name, err, refusal)
	}
	return fmt.Sprintf(`{"token":%q}`, got.Token)
}

func TestOnlyANewHostUsesAJoinToken(t *testing.T) {
	f := newHostsFixture(t)
	token := f.joinToken(f.operator, 2)
	host := f.asHost(f.join(token, "a", "1", ""))
	host(200, "GET /galleries/g2/images/i", "")
	host(403, "GET /galleries/g/images/i", "")
	f.operator(200, "GET /hosts/a", "", `"ring":"shop"`)
	f.operator(200, "GET /activity", "", "join token "+token.ID, "host a", "Loggia.Fleet/joinTokens/write")
	if _, err := f.Rights.WithHosts().Verify(t.Context(), token.Secret); err == nil {
		t.Error("the join token works as a bearer token")
	}
	f.join(token, "a", "1", "")
	f.join(token, "b", "1", "has joined as a")
	f.join(token, "a", "2", "already has a host")
	f.operator(200, "PATCH /hosts/a", `{"rotate":true}`)
	f.join(token, "a", "1", "already has a host")
	f.operator(200, "PUT /quotas", `{"name":"Hosts","limit":1}`)
	f.join(token, "b", "2", "quota Hosts")
	f.operator(204, "DELETE /quotas?name=Hosts", "")
	if got := f.operator(200, "GET /host-join-tokens", "", `"used":1`); strings.Contains(got, "secret") {
		t.Errorf("the list shows the secret: %s", got)
	}
	f.join(token, "b", "2", "")

	// A concurrent join has passed the service's check too.
	id := gallery.TokenID(token.ID)
	late, _ := f.Propose(t.Context(), command.Header{Time: time.Now()}, &command.HostJoin{Token: id, ID: gallery.HostID(id),
		Ref:        gallery.HostRef{Subscription: memservice.Subscription, Name: "c"},
		Credential: gallery.HostCredential{ID: id, Hash: digest.Of(nil)}})
	if err := late.Failure(); gallery.KindOf(err) != gallery.ErrUnauthenticated {
		t.Errorf("apply of a third join: %v", err)
	}

	token = f.joinToken(f.operator, 1)
	f.Apply(&command.LockPut{Lock: gallery.Lock{Scope: memservice.Subscription.Scope(), Name: "freeze", Level: "ReadOnly"}})
	f.join(token, "c", "3", "freeze")
	f.operator(204, "DELETE /host-join-tokens/"+token.ID, "")
}

func TestEndOfAJoinToken(t *testing.T) {
	for _, refusal := range []string{"another cluster", "revoked", "expired at", "used up", "restored", "g2 was deleted", "creator"} {
		synctest.Test(t, func(t *testing.T) {
			f := newHostsFixture(t)
			ctx := f.As("", "Contributor", memservice.Subscription.Scope())
			token := f.joinToken(newCaller(ctx, t, f.Cluster), 2)
			f.join(token, "a", "1", "")
			switch refusal {
			case "another cluster":
				token.Secret, _ = authn.NewToken(token.ID)
			case "revoked":
				f.operator(204, "DELETE /host-join-tokens/"+token.ID, "")
			case "expired at":
				time.Sleep(24 * time.Hour)
			case "used up":
				f.join(token, "b", "2", "")
			case "restored":
				f.Apply(&command.ClusterSetGeneration{Generation: 9})
			case "g2 was deleted":
				for _, path := range []string{"/images/i/versions/1.0.0", "/images/i", ""} {
					f.operator(204, "DELETE /galleries/g2"+path, "")
				}
				f.addImage("g2/images/i")
			case "creator":
				p, _ := authn.From(ctx)
				f.operator(204, "DELETE /acl/principals/"+string(p.ID), "")
			}
			before := f.Machine.View().Meta().Index
			f.join(token, "c", "3", refusal)
			f.join(token, "a", "1", "")
			if f.Machine.View().Meta().Index != before {
				t.Errorf("%s: a refused or repeated join wrote a Raft entry", refusal)
			}
		})
	}
}

func TestJoinTokenRightsAndLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newHostsFixture(t)
		const create, valid = "POST /host-join-tokens", `{"scope":["g"],"uses":1}`
		newCaller(f.withActions(memservice.Subscription.Scope(), "Loggia.Fleet/*"), t, f.Cluster)(403, create, valid)
		newCaller(f.As("", "Reader", memservice.Subscription.Scope()), t, f.Cluster)(403, create, valid)
		for _, body := range []string{`{"uses":1}`, `{"scope":["g"]}`, `{"scope":["g"],"uses":1,"ttl":"366d"}`,
			`{"scope":["g"],"uses":1,"labels":{"":""}}`, `{"scope":["g"],"uses":1,"addresses":["x"]}`} {
			f.operator(400, create, body)
		}
		var last v1.HostJoinToken
		for range gallery.MaxHostJoinTokens {
			last = f.joinToken(f.operator, 1)
		}
		f.operator(409, create, valid, "revoke one")
		f.join(last, "a", "1", "")
		f.operator(200, create, valid)
		time.Sleep(24 * time.Hour)
		f.operator(200, "GET /host-join-tokens", "", `"value":[]`)

		last = f.joinToken(f.operator, 1)
		other := *f.Machine.View().HostJoinToken(gallery.TokenID(last.ID))
		other.ID, other.Subscription = gallery.TokenID(uuid.NewString()), gallery.SubscriptionID(uuid.NewString())
		tenant := gallery.TenantID(uuid.NewString())
		f.Apply(&command.TenantPut{Tenant: gallery.Tenant{ID: tenant, Name: "other"}})
		f.Apply(&command.SubscriptionPut{Subscription: gallery.Subscription{ID: other.Subscription, Tenant: tenant, Name: "other"}})
		f.Apply(&command.HostJoinTokenPut{Token: other})
		f.operator(404, "DELETE /host-join-tokens/"+string(other.ID), "")
		if strings.Contains(f.operator(200, "GET /host-join-tokens", ""), string(other.ID)) {
			t.Error("the list has a token of another tenant")
		}
		f.Apply(&command.SubscriptionDelete{ID: other.Subscription})
		if n := len(f.Machine.View().HostJoinTokens("")); n != 1 {
			t.Errorf("%d tokens are stored, want 1", n)
		}
	})
}

func TestJoinTokenFollowsACorrectedClock(t *testing.T) {
	f := newHostsFixture(t)
	id := gallery.TokenID(f.joinToken(f.operator, 1).ID)
	f.Apply(&command.ExpiryResume{Time: time.Now().Add(-48 * time.Hour)})
	if got := f.Machine.View().HostJoinToken(id).Expires; got.After(time.Now()) {
		t.Errorf("the token still expires at %s", got)
	}
}

func TestJoinTokenChecksTheNameAndChannelOfItsCommand(t *testing.T) {
	f := newHostsFixture(t)
	f.join(f.joinToken(f.operator, 1), "taken", "1", "")
	create := func(status int, settings, want string) {
		t.Helper()
		f.operator(status, "POST /host-join-tokens", `{"scope":["g2","g/i"],`+settings+`}`, want)
	}
	create(409, `"uses":1,"hostName":"taken"`, "a host named taken already exists")
	create(400, `"uses":1,"hostName":"Berlin 1"`, "lower-case letters")
	create(400, `"uses":2,"hostName":"free"`, "omit the name")
	create(400, `"uses":1,"channel":"Stable 1"`, "Stable 1")
	create(200, `"uses":1,"hostName":"free"`, `"follow":["g2/*/stable","g/i/stable"]`)
	create(200, `"uses":1,"channel":"latest"`, `"follow":["g2/*/latest","g/i/latest"]`)
}
