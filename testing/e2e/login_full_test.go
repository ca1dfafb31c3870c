//go:build full

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// TestLogin covers user logins through an external OIDC provider.
func TestLogin(t *testing.T) {
	c := startDev(t, "a,b")
	p := newProvider(t)
	person := func(t *testing.T) user {
		return user{environment(t.TempDir(), "LOGGIA_ADDRESS="+c.address("b"), "LOGGIA_CACERT="+c.vars["LOGGIA_CACERT"])}
	}
	person(t).fails(t, 3, []string{"no matching OIDC provider"}, "login")
	c.ok(t, "acl", "issuer", "add", "corp", "--url", p.url, "--client-id", "loggia-cli", "--issuer-ca", p.ca, "--group-claim", "groups", "--auto-create")
	c.ok(t, "acl", "principal", "create", "builders", "--kind", "group", "--issuer", "corp", "--subject", "builders")
	c.ok(t, "acl", "role", "assign", "Contributor", "builders")

	alice := person(t)
	t.Run("with a code", func(t *testing.T) {
		eventually(t, "the issuer to be known in b", func() error {
			if r := alice.run(t, "login", "--issuer", "nobody"); r.code != 3 {
				return fmt.Errorf("exit %d", r.code)
			}
			return nil
		})
		if code, said := p.byDevice(t, alice, "alice", "allowed"); code != 0 {
			t.Fatalf("exit %d: %s", code, said)
		}
		me := read[v1.Identity](t, alice, "whoami")
		if me.Kind != "User" || me.Name == "" || len(me.Groups) != 1 || me.Expires.IsZero() {
			t.Errorf("whoami: %+v, want a user in one group", me)
		}
		// Her group is Contributor, so she can write but cannot assign roles.
		alice.ok(t, "gallery", "create", "hers", "--location", "b")
		alice.fails(t, 4, nil, "acl", "role", "assign", "Owner", me.ID)
		alice.fails(t, 4, nil, "token", "create", "more")
		alice.fails(t, 4, nil, "acl", "principal", "secret", "add", c.vars["LOGGIA_CLIENT_ID"])
	})
	t.Run("in a browser", func(t *testing.T) {
		bob := person(t)
		if code, said := p.byBrowser(t, bob, "bob"); code != 0 {
			t.Fatalf("exit %d: %s", code, said)
		}
		if me := read[v1.Identity](t, bob, "whoami"); me.Kind != "User" || len(me.Groups) != 0 {
			t.Errorf("whoami: %+v, want a user in no group", me)
		}
		bob.fails(t, 4, nil, "gallery", "list")
		bob.ok(t, "logout")
		bob.fails(t, 4, []string{"no bearer token"}, "whoami")
	})
	t.Run("refused", func(t *testing.T) {
		if code, said := p.byDevice(t, person(t), "mallory", "denied"); code == 0 || !strings.Contains(said, "access_denied") {
			t.Errorf("exit %d: %s", code, said)
		}
	})
	t.Run("the file is private", func(t *testing.T) {
		for _, e := range alice.env {
			if dir, ok := strings.CutPrefix(e, "XDG_CONFIG_HOME="); ok {
				st, err := os.Stat(filepath.Join(dir, "loggia", "logins.json"))
				if err != nil || st.Mode().Perm() != 0o600 {
					t.Errorf("%v, %v", st, err)
				}
			}
		}
	})
	t.Run("repeated logins create one user", func(t *testing.T) {
		if code, said := p.byDevice(t, alice, "alice", "allowed"); code != 0 {
			t.Fatalf("exit %d: %s", code, said)
		}
		if users := read[[]v1.Principal](t, c.user, "acl", "principal", "list", "--kind", "user"); len(users) != 2 {
			t.Errorf("users %+v, want alice and bob", users)
		}
	})
	t.Run("disabling a user ends access", func(t *testing.T) {
		me := read[v1.Identity](t, alice, "whoami")
		c.ok(t, "acl", "principal", "disable", me.ID)
		for _, region := range []string{"a", "b"} {
			eventually(t, "alice to be refused in "+region, func() error {
				if r := alice.with("LOGGIA_ADDRESS="+c.address(region), "LOGGIA_TOKEN="+savedToken(t, alice)).run(t, "whoami"); r.code != 4 {
					return fmt.Errorf("exit %d", r.code)
				}
				return nil
			})
		}
		if code, said := p.byDevice(t, alice, "alice", "allowed"); code != 4 {
			t.Errorf("a disabled user logs in: exit %d: %s", code, said)
		}
	})
	t.Run("a removed issuer", func(t *testing.T) {
		c.ok(t, "acl", "issuer", "remove", "corp")
		eventually(t, "the issuer to be gone in b", func() error {
			if r := person(t).run(t, "login"); r.code != 3 {
				return errors.New(r.err)
			}
			return nil
		})
	})
}
