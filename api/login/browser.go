package login

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"golang.org/x/oauth2"
)

// browserTime is how long the user may take to log in.
const browserTime = 10 * time.Minute

// Browser logs in with a browser on this machine. It uses the authorization code flow with PKCE (RFC 7636), and
// receives one redirect on a loopback port (RFC 8252, section 7.3).
func (s *Session) Browser(ctx context.Context, show func(Prompt)) (string, error) {
	if s.conf.Endpoint.AuthURL == "" {
		return "", errors.New("the OIDC provider does not support browser login; use --device")
	}

	redirect := url.URL{Scheme: "http", Host: "127.0.0.1", Path: callbackPath}
	if s.redirect != nil {
		redirect = *s.redirect
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:"+cmp.Or(redirect.Port(), "0"))
	if err != nil {
		return "", fmt.Errorf("listen for the browser: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, browserTime)
	defer cancel()
	redirect.Host = net.JoinHostPort(redirect.Hostname(), strconv.Itoa(l.Addr().(*net.TCPAddr).Port))
	target, pending := s.Authorize(redirect.String())
	back := &callback{path: cmp.Or(redirect.Path, "/"), state: pending.State, answer: make(chan answer, 1)}

	srv := &http.Server{Handler: back, ReadHeaderTimeout: 10 * time.Second, MaxHeaderBytes: 32 << 10}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = srv.Serve(l) // ends with Close below
	}()
	defer func() {
		// The browser gets its page before the port closes.
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		if srv.Shutdown(bounded) != nil {
			_ = srv.Close()
		}
		<-done
	}()

	show(Prompt{URL: target})
	select {
	case a := <-back.answer:
		if a.err != nil {
			return "", a.err
		}
		return s.Redeem(ctx, pending, a.code)
	case <-ctx.Done():
		return "", fmt.Errorf("waiting for the browser: %w", ctx.Err())
	}
}

// RedirectURL sets the redirect URL of Browser, for issuers that compare it exactly with the registered one.
// Without a port in it, Browser picks a free one.
func (s *Session) RedirectURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" || u.Hostname() != "127.0.0.1" && u.Hostname() != "localhost" ||
		u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return fmt.Errorf("%.100q: must be http://127.0.0.1[:PORT][/PATH] or http://localhost[:PORT][/PATH]", text)
	}
	s.redirect = u
	return nil
}

const callbackPath = "/callback"

type answer struct {
	code string
	err  error
}

// callback receives the redirect, and ignores requests without this login's state.
type callback struct {
	path   string
	state  string
	answer chan answer
}

func (c *callback) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if r.URL.Path != c.path || r.Method != http.MethodGet || subtle.ConstantTimeCompare([]byte(q.Get("state")), []byte(c.state)) != 1 {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	a := answer{code: q.Get("code")}
	if e := q.Get("error"); e != "" || a.code == "" {
		a.err = fmt.Errorf("the OIDC provider refused the login: %s %s", clean(e), clean(q.Get("error_description")))
	}
	select {
	case c.answer <- a:
	default: // the first one counts
	}
	if a.err != nil {
		fmt.Fprintln(w, "The login was refused. You can close this page.")
		return
	}
	fmt.Fprintln(w, "You are logged in. You can close this page.")
}

// clean makes text from a URL safe to print in a terminal.
func clean(s string) string {
	out := make([]rune, 0, 200)
	for _, r := range s {
		if len(out) == 200 {
			break
		}
		if r >= ' ' && r < 0x7f {
			out = append(out, r)
		}
	}
	return string(out)
}

// Pending holds the secrets of an authorization code flow while the browser is at the provider.
type Pending struct{ RedirectURL, State, Nonce, Verifier string }

// Authorize starts an authorization code flow with PKCE (RFC 7636) and returns the URL to open in the browser.
func (s *Session) Authorize(redirectURL string) (string, Pending) {
	p := Pending{RedirectURL: redirectURL, State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier()}
	conf := s.conf
	conf.RedirectURL = redirectURL
	return conf.AuthCodeURL(p.State, oauth2.SetAuthURLParam("nonce", p.Nonce), oauth2.S256ChallengeOption(p.Verifier)), p
}

// Redeem exchanges the code for an ID token. The caller must have compared the redirect's state with p.State.
func (s *Session) Redeem(ctx context.Context, p Pending, code string) (string, error) {
	conf := s.conf
	conf.RedirectURL = p.RedirectURL
	token, err := idToken(conf.Exchange(s.with(ctx), code, oauth2.VerifierOption(p.Verifier)))
	if err == nil && subtle.ConstantTimeCompare([]byte(nonceOf(token)), []byte(p.Nonce)) != 1 {
		return "", errors.New("the ID token's nonce does not match this login")
	}
	return token, err
}

// SupportsScope reports whether the provider's discovery document lists a scope.
func (s *Session) SupportsScope(scope string) bool { return slices.Contains(s.supportedScopes, scope) }
