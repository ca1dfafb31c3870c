package e2e

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/testing/harness/ciissuer"
)

// The columns of the table in docs/operations/stolen.md.
const (
	principalEnds  = "Principal is disabled or deleted"
	roleEnds       = "Role is removed"
	tokenEnds      = "Token is deleted"
	credentialEnds = "Login's credential is removed"
	groupEnds      = "Provider drops the group"
)

// accessTable returns the cells of the manual's table, by row and column.
func accessTable(t *testing.T) map[string]map[string]string {
	_, section, _ := strings.Cut(repositoryFile(t, "docs/operations/stolen.md"), "## When access ends\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var columns []string
	table := map[string]map[string]string{}
	for line := range strings.Lines(section) {
		if !strings.HasPrefix(line, "| ") {
			continue
		}
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		if columns == nil {
			columns = cells
			continue
		}
		table[cells[0]] = map[string]string{}
		for i := 1; i < len(cells); i++ {
			table[cells[0]][columns[i]] = cells[i]
		}
	}
	return table
}

// accessWalk is a cluster with the version g/i/1.0.0 and the snapshot snap. source is the URL of its mirrors.
type accessWalk struct {
	*servers
	provider *ciissuer.Issuer
	source   string
}

// creator is an Owner of the cluster, or an operator.
type creator struct {
	bearer string // with which it creates things
	login  string
	end    func()
}

// TestWhatOutlivesItsCreator creates every kind of credential and URL, ends their creator's access in each way, and
// compares what still works with the manual.
func TestWhatOutlivesItsCreator(t *testing.T) {
	t.Parallel()
	disk := image(t, filepath.Join(t.TempDir(), "disk.raw"), 1, 1)
	source := httptest.NewServer(http.FileServer(http.Dir(filepath.Dir(disk))))
	t.Cleanup(source.Close)
	w := accessWalk{
		servers:  startServersWith(t, []string{"a"}, nil, "imports: {allow: ['"+source.URL+"'], networks: [127.0.0.1/32]}\n"),
		provider: ciissuer.Start(t, httptest.NewServer),
		source:   source.URL,
	}
	w.bootstrap(t)
	w.ok(t, "publish", disk, "g/i/1.0.0")
	w.ok(t, "upload", disk, "--name", "snap")
	w.ok(t, "acl", "principal", "create", "other")
	w.ok(t, "acl", "role", "assign", "Reader", "other", "--scope", "g")

	table := accessTable(t)
	walked := map[string]bool{}
	for _, way := range []struct {
		name, column string
		start        func(t *testing.T, name string) creator
	}{
		{"disabled", principalEnds, w.ownerUntil("acl principal disable NAME")},
		{"deleted", principalEnds, w.ownerUntil("acl principal delete NAME")},
		{"unassigned", roleEnds, w.ownerUntil("acl role unassign Owner NAME --scope /")},
		{"ungrouped", roleEnds, w.groupMember},
		{"token", tokenEnds, w.tokenHolder("--principal", "token")},
		{"operator", tokenEnds, w.tokenHolder()},
		{"secret", credentialEnds, w.ownerUntil("acl principal secret remove NAME first")},
		{"key", credentialEnds, w.keyHolder},
		{"federated", credentialEnds, w.federatedJob},
		{"sso", groupEnds, w.providerUser},
	} {
		walked[way.column] = true
		t.Run(way.name, func(t *testing.T) {
			c := way.start(t, way.name)
			probes := w.createAll(t, way.name, c)
			if got, want := slices.Sorted(maps.Keys(probes)), slices.Sorted(maps.Keys(table)); !slices.Equal(got, want) {
				t.Fatalf("the test walks %q, and the manual has %q", got, want)
			}
			for kind, works := range probes {
				if cell := table[kind][way.column]; works() != (cell != "Never had it") {
					t.Errorf("%s: the manual says %q, which does not fit its state at the start", kind, cell)
				}
			}
			c.end()
			outcomes := map[string]bool{"Stays": true, "Up to 1 hour": true, "Ends": false, "Never had it": false}
			for kind, works := range probes {
				cell := table[kind][way.column]
				if want, known := outcomes[cell]; !known || works() != want {
					t.Errorf("%s: the manual says %q, but it works: %t", kind, cell, works())
				}
			}
			if way.column == credentialEnds || way.column == groupEnds { // a URL that would never work is refused
				w.with("LOGGIA_TOKEN="+c.login).fails(t, 4, []string{"log in again"}, "url", "g/i/1.0.0")
			}
		})
	}
	for kind, row := range table {
		if len(row) != len(walked) {
			t.Errorf("%s: the manual has the columns %v, and the test walks %v", kind, row, walked)
		}
	}

	t.Run("issuer", func(t *testing.T) {
		login := w.exchange(t, "sso", time.Now(), "sso-team")
		link := w.with("LOGGIA_TOKEN="+login).ok(t, "url", "g/i/1.0.0")
		before := w.opens(t, link, "")
		w.ok(t, "acl", "issuer", "remove", "corp")
		if after := w.opens(t, link, ""); !before || after {
			t.Errorf("the URL works before the issuer's removal: %t, and after it: %t", before, after)
		}
	})
}

func (w accessWalk) opens(t *testing.T, link, token string) bool {
	t.Helper()
	return w.succeeded(t, w.sendRequest(t, http.MethodGet, link, token, nil))
}

// succeeded tells a success from a refusal, and reports any other response.
func (w accessWalk) succeeded(t *testing.T, a answer) bool {
	t.Helper()
	if a.status >= 300 && a.status != http.StatusUnauthorized && a.status != http.StatusForbidden {
		t.Errorf("got %d %s, want a success or a refusal", a.status, a.body)
	}
	return a.status < 300
}

// createAll creates one of each kind, and returns for each row of the manual whether it works.
func (w accessWalk) createAll(t *testing.T, name string, c creator) map[string]func() bool {
	u := w.with("LOGGIA_TOKEN=" + c.bearer)
	reads := func(token string) func() bool {
		return func() bool { return w.opens(t, w.address("a")+"/v1/galleries/g/images/i/versions/1.0.0", token) }
	}
	downloads := func(link string) func() bool { return func() bool { return w.opens(t, link, "") } }
	arm := func(method, path, body string) answer {
		link := w.address("a") + "/subscriptions/" + w.vars["LOGGIA_SUBSCRIPTION"] +
			"/resourceGroups/default/providers/Microsoft.Compute/" + path + "?api-version=2023-04-02"
		return w.sendRequest(t, method, link, c.bearer, []byte(body), "Content-Type", "application/json")
	}
	grant := func(path, level string) string {
		var granted struct{ AccessSAS string }
		a := arm(http.MethodPost, path+"/beginGetAccess", `{"access":"`+level+`","durationInSeconds":3600}`)
		if err := json.Unmarshal([]byte(a.body), &granted); err != nil || granted.AccessSAS == "" {
			t.Fatalf("grant access to %s: %+v", path, a)
		}
		return granted.AccessSAS
	}

	arm(http.MethodPut, "disks/"+name, `{"location":"a","properties":{"creationData":{"createOption":"Upload","uploadSizeBytes":1049088}}}`)
	upload := grant("disks/"+name, "Write")
	nodeJoin := read[v1.JoinToken](t, u, "members", "join-token", "--region", "b")
	hostJoin := read[v1.HostJoinToken](t, u, "host", "join-token", "--scope", "g")
	host := w.with("LOGGIA_TOKEN=" + read[struct{ Token string }](t, u, "host", "add", name, "--scope", "g").Token)
	u.ok(t, "mirror", "create", "mirrors/"+name, "--url", w.source+"/disk.raw")
	feed := read[v1.Feed](t, u, "feed", "create", name, "--gallery", "g")
	w.awaitText(t, `"pendingVersions": 0`, "feed", "show", name, "-o", "json")
	otherToken := u.ok(t, "token", "create", "from-"+name, "--principal", "other")
	otherSecret := u.ok(t, "acl", "principal", "secret", "add", "other", "--name", name)
	otherID := read[v1.Principal](t, w.user, "acl", "principal", "show", "other").ClientID

	return map[string]func() bool{
		"Its login":                  reads(c.login),
		"Another token of its own":   reads(u.ok(t, "token", "create", "of-"+name)),
		"Another principal's token":  reads(otherToken),
		"Another principal's secret": func() bool { return w.client(t, "a", otherID, otherSecret).Token != "" },
		"Download URL":               downloads(u.ok(t, "url", "g/i/1.0.0")),
		"SAS URL for reading":        downloads(grant("snapshots/snap", "Read")),
		"Feed secret":                downloads(feed.FilesURL + "/" + feed.Secret + "/i/i-1.0.0.raw"),
		"Mirror":                     func() bool { return !read[v1.Mirror](t, w.user, "mirror", "show", "mirrors/"+name).Orphaned },
		"Host credential": func() bool {
			return host.run(t, "pull", "g/i/1.0.0", "-o", filepath.Join(t.TempDir(), "disk")).code == 0
		},
		"SAS URL for writing": func() bool {
			return w.succeeded(t, w.sendRequest(t, http.MethodPut, upload+"?comp=page", "", make([]byte, 512),
				"x-ms-range", "bytes=0-511", "x-ms-page-write", "update"))
		},
		"Join token of a node": func() bool {
			return slices.ContainsFunc(read[[]v1.JoinToken](t, w.user, "members", "join-token", "list"),
				func(j v1.JoinToken) bool { return j.ID == nodeJoin.ID && j.Obstacle == "" })
		},
		"Join token of a host": func() bool {
			return slices.ContainsFunc(read[[]v1.HostJoinToken](t, w.user, "host", "join-token", "list"),
				func(j v1.HostJoinToken) bool { return j.ID == hostJoin.ID && j.Obstacle == "" })
		},
	}
}

// servicePrincipal creates one, and returns its client id and a login with its secret. The role goes to owner, or else to it.
func (w accessWalk) servicePrincipal(t *testing.T, name, owner string) (id, login string) {
	p := read[struct{ ClientID, ClientSecret string }](t, w.user, "acl", "principal", "create", name)
	w.ok(t, "acl", "role", "assign", "Owner", cmp.Or(owner, name), "--scope", "/")
	return p.ClientID, w.client(t, "a", p.ClientID, p.ClientSecret).Token
}

// until returns a creator that has logged in, and whose access a command ends.
func (w accessWalk) until(t *testing.T, login, command string) creator {
	if login == "" {
		t.Fatal("the login has failed")
	}
	return creator{bearer: login, login: login, end: func() { w.ok(t, strings.Fields(command)...) }}
}

func (w accessWalk) ownerUntil(command string) func(*testing.T, string) creator {
	return func(t *testing.T, name string) creator {
		_, login := w.servicePrincipal(t, name, "")
		return w.until(t, login, strings.ReplaceAll(command, "NAME", name))
	}
}

func (w accessWalk) groupMember(t *testing.T, name string) creator {
	w.ok(t, "acl", "principal", "create", "team", "--kind", "group")
	_, login := w.servicePrincipal(t, name, "team")
	w.ok(t, "acl", "group", "add", "team", name)
	return w.until(t, login, "acl group remove team "+name)
}

func (w accessWalk) tokenHolder(flags ...string) func(*testing.T, string) creator {
	return func(t *testing.T, name string) creator {
		_, login := w.servicePrincipal(t, name, "")
		c := w.until(t, login, "token delete held-by-"+name)
		c.bearer = w.ok(t, append([]string{"token", "create", "held-by-" + name}, flags...)...)
		return c
	}
}

func (w accessWalk) asserts(t *testing.T, id, assertion string) string {
	return w.post(t, "a", "/adfs/oauth2/token", url.Values{"grant_type": {"client_credentials"}, "client_id": {id},
		"client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"}, "client_assertion": {assertion},
		"resource": {w.address("a")}}).Token
}

// keyHolder has two keys, and logs in with the second.
func (w accessWalk) keyHolder(t *testing.T, name string) creator {
	id, _ := w.servicePrincipal(t, name, "")
	encode := base64.RawURLEncoding.EncodeToString
	var private ed25519.PrivateKey
	for _, kid := range []string{"kept", "used"} {
		private = ed25519.NewKeyFromSeed([]byte(strings.Repeat(kid, 8)))
		jwk := fmt.Sprintf(`{"kty":"OKP","crv":"Ed25519","x":%q}`, encode(private.Public().(ed25519.PublicKey)))
		w.ok(t, "acl", "principal", "key", "add", name, kid, writeIn(t, t.TempDir(), "key.jwk", jwk))
	}
	claims := fmt.Appendf(nil, `{"iss":%[1]q,"sub":%[1]q,"aud":%q,"jti":%q,"exp":%d}`,
		id, w.address("a")+"/adfs/oauth2/token", rand.Text(), time.Now().Add(5*time.Minute).Unix())
	text := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(claims)
	return w.until(t, w.asserts(t, id, text+"."+encode(ed25519.Sign(private, []byte(text)))), "acl principal key remove "+name+" used")
}

func (w accessWalk) federatedJob(t *testing.T, name string) creator {
	id, _ := w.servicePrincipal(t, name, "")
	w.ok(t, "acl", "principal", "federation", "add", name, "main", "--issuer", w.provider.URL, "--subject", ciissuer.Subject)
	return w.until(t, w.asserts(t, id, w.provider.Token(time.Now(), nil)), "acl principal federation remove "+name+" main")
}

// exchange logs a user of the provider in, with an ID token of the given time.
func (w accessWalk) exchange(t *testing.T, name string, issued time.Time, groups ...string) string {
	token := w.provider.Token(issued, map[string]any{"sub": name, "aud": "cli", "groups": groups})
	a := w.post(t, "a", "/adfs/oauth2/token", url.Values{"grant_type": {"urn:ietf:params:oauth:grant-type:token-exchange"},
		"subject_token_type": {"urn:ietf:params:oauth:token-type:id_token"}, "subject_token": {token}, "resource": {w.address("a")}})
	if a.Token == "" {
		t.Fatalf("login of %s: %+v", name, a)
	}
	return a.Token
}

func (w accessWalk) providerUser(t *testing.T, name string) creator {
	w.ok(t, "acl", "issuer", "add", "corp", "--url", w.provider.URL, "--client-id", "cli", "--group-claim", "groups", "--auto-create")
	w.ok(t, "acl", "principal", "create", "sso-team", "--kind", "group", "--issuer", "corp", "--subject", "sso-team")
	w.ok(t, "acl", "role", "assign", "Owner", "sso-team", "--scope", "/")
	first := time.Now().Add(-10 * time.Second)
	login := w.exchange(t, name, first, "sso-team")
	return creator{bearer: login, login: login, end: func() {
		w.exchange(t, name, time.Now())
		w.exchange(t, name, first, "sso-team") // the earlier ID token does not bring the group back
	}}
}
