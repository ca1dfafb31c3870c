package console

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"loggia/api/apitest"
	"loggia/api/authn"
	"loggia/api/v1"
	"loggia/node/nodetest"
	"loggia/web"
)

// browser sends requests as the console's script does, to an API that echoes the path and the credentials.
type browser struct {
	Views
	console *Console
	now     time.Time
	cookies []*http.Cookie
}

func (*browser) Verify(_ context.Context, token string) (authn.Principal, error) {
	if !strings.HasPrefix(token, "good") {
		return authn.Principal{}, unauthenticated("bad token")
	}
	return authn.Principal{Name: token}, nil
}

func newBrowser(t *testing.T) *browser {
	b := &browser{now: time.Now()}
	var err error
	b.console, err = New(Options{Node: "self", Secret: make([]byte, 32), Verifier: b, Views: b,
		Clock: nodetest.Clock(func() time.Time { return b.now }), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *browser) send(method, path, body string, headers ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set(scriptHeader, "1")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	for _, cookie := range b.cookies {
		r.AddCookie(cookie)
	}
	echo := func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.URL.Path, " ", r.Header.Get("Authorization"))
	}
	b.console.Handler(apitest.Router{URL: "https://node"}, http.HandlerFunc(echo)).ServeHTTP(w, r)
	if cookies := w.Result().Cookies(); len(cookies) > 0 {
		b.cookies = cookies
	}
	return w
}

func (b *browser) logIn(token string) {
	b.send("POST", "/ui/auth/token", fmt.Sprintf(`{"token":%q}`, token))
}

func TestSessionCarriesTheToken(t *testing.T) {
	b := newBrowser(t)
	for _, token := range []string{"good" + strings.Repeat("x", 13<<10), "good"} {
		b.logIn(token)
		if got := b.send("PUT", "/ui/api/v1/x", "").Body.String(); got != "/v1/x Bearer "+token {
			t.Errorf("with a token of %d bytes, the API got %.80q", len(token), got)
		}
		for _, c := range b.cookies {
			if !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteStrictMode || len(c.String()) > 4096 {
				t.Errorf("unsafe or oversized cookie: %s", c)
			}
		}
	}
	if got := b.send("PUT", "/v1/x", "").Body.String(); got != "/v1/x " {
		t.Errorf("the cookie authenticates outside /ui/: %q", got)
	}
}

func TestSessionEnds(t *testing.T) {
	for name, end := range map[string]func(*browser){
		"logout":    func(b *browser) { b.send("POST", "/ui/auth/logout", "") },
		"expired":   func(b *browser) { b.now = b.now.Add(sessionLifetime) },
		"altered":   func(b *browser) { b.cookies[0].Value = "AAAAAAAA" + b.cookies[0].Value[8:] },
		"bad token": func(b *browser) { b.cookies = nil; b.logIn("bad") },
	} {
		b := newBrowser(t)
		b.logIn("good")
		end(b)
		for _, path := range []string{"/ui/api/v1/x", "/ui/data/galleries"} {
			if w := b.send("GET", path, ""); w.Code != http.StatusUnauthorized {
				t.Errorf("%s, %s: status %d, want 401", name, path, w.Code)
			}
		}
	}
}

func TestCrossSiteRequestsAreRefused(t *testing.T) {
	b := newBrowser(t)
	b.logIn("good")
	for _, path := range []string{"/ui/api/v1/x", "/ui/data/galleries", "/ui/auth/token", "/ui/auth/logout"} {
		for _, header := range [][]string{{scriptHeader, ""}, {"Sec-Fetch-Site", "same-site"}, {"Sec-Fetch-Site", "cross-site"}} {
			if w := b.send("POST", path, "{}", header...); w.Code != http.StatusForbidden {
				t.Errorf("%s with %q: status %d, want 403", path, header, w.Code)
			}
		}
	}
}

func TestLoginLinks(t *testing.T) {
	b := newBrowser(t)
	create := func(token string) string {
		var link v1.ConsoleLink
		if err := json.NewDecoder(b.send("POST", "/ui/auth/links", "", "Authorization", "Bearer "+token).Body).Decode(&link); err != nil {
			t.Fatal(err)
		}
		return strings.TrimPrefix(link.URL, "https://node/ui/#login=self.")
	}
	redeem := func(name, code string, want int) {
		if w := b.send("POST", "/ui/auth/links/self", fmt.Sprintf(`{"code":%q}`, code)); w.Code != want {
			t.Errorf("%s: status %d, want %d", name, w.Code, want)
		}
	}
	own, late, replaced := create("good"), create("good"), create("good-busy")
	for range maxLinksPerCaller {
		create("good-busy")
	}
	redeem("first use", own, 200)
	redeem("second use", own, 401)
	redeem("beyond the caller's limit", replaced, 401)
	b.now = b.now.Add(linkLifetime)
	redeem("expired", late, 401)
	if create("") != "" {
		t.Error("a session created a link without a token")
	}
}

func TestAssets(t *testing.T) {
	b := newBrowser(t)
	err := fs.WalkDir(web.Files, ".", func(name string, _ fs.DirEntry, err error) error {
		if name == "." {
			return err
		}
		w := b.send("GET", root+name, "")
		if w.Header().Get("Content-Type") == "" || w.Header().Get("Content-Security-Policy") != contentSecurityPolicy {
			t.Errorf("%s: headers %v", name, w.Header())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	etag := b.send("GET", "/ui/static/app.js", "").Header().Get("ETag")
	for path, want := range map[string]int{"/": 302, "/ui/galleries/a.js": 200, "/ui/static/app.js": 304, "/ui/static/no.js": 404} {
		if w := b.send("GET", path, "", "Accept", "text/html", "If-None-Match", etag); w.Code != want {
			t.Errorf("%s: status %d, want %d", path, w.Code, want)
		}
	}
	if got := b.send("GET", "/", "").Body.String(); got != "/ " {
		t.Errorf("a program at / did not reach the API: %q", got)
	}
}
