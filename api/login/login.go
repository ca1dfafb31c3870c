// Package login logs a user in at an external OpenID Connect provider and returns the ID token.
package login

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"loggia/internal/httpclient"
)

// Issuer is an OpenID Connect provider.
type Issuer struct {
	URL      string
	ClientID string
	CACert   []byte // PEM; empty: the system's

	ClientSecret string // only for issuers that require one from native applications, such as Google
}

// Limits on requests to the provider.
const (
	requestTime = 30 * time.Second
	maxAnswer   = 256 << 10 // bytes
)

// Session is one login. It cannot be reused.
type Session struct {
	issuer Issuer
	conf   oauth2.Config
	http   *http.Client

	redirect        *url.URL // nil: the default
	supportedScopes []string
}

// document is the part of the discovery document that a login needs.
type document struct {
	Issuer        string `json:"issuer"`
	Authorization string `json:"authorization_endpoint"`
	Token         string `json:"token_endpoint"`
	Device        string `json:"device_authorization_endpoint"`

	Scopes []string `json:"scopes_supported"`
}

// Begin fetches the provider's discovery document.
func Begin(ctx context.Context, i Issuer) (*Session, error) {
	return BeginWithProxy(ctx, i, httpclient.EnvironmentProxy)
}

// BeginWithProxy is Begin with a proxy that replaces the environment's. A nil proxy means direct connections.
func BeginWithProxy(ctx context.Context, i Issuer, proxy func(*http.Request) (*url.URL, error)) (*Session, error) {
	cl, err := newClient(i, proxy)
	if err != nil {
		return nil, err
	}
	s := &Session{issuer: i, http: cl}

	var d document
	if err := s.get(ctx, strings.TrimRight(i.URL, "/")+"/.well-known/openid-configuration", &d); err != nil {
		return nil, err
	}
	if d.Issuer != i.URL {
		return nil, fmt.Errorf("issuer %s: the discovery document names another issuer, %q", i.URL, d.Issuer)
	}
	for _, u := range []string{d.Authorization, d.Token, d.Device} {
		if !safe(i.URL, u) {
			return nil, fmt.Errorf("issuer %s: the discovery document has an endpoint that is not an https URL", i.URL)
		}
	}

	s.supportedScopes = d.Scopes
	s.conf = oauth2.Config{
		ClientID:     i.ClientID,
		ClientSecret: i.ClientSecret,
		Scopes:       []string{"openid", "profile", "email"},
		Endpoint: oauth2.Endpoint{
			AuthURL:       d.Authorization,
			TokenURL:      d.Token,
			DeviceAuthURL: d.Device,
			AuthStyle:     oauth2.AuthStyleInParams,
		},
	}
	return s, nil
}

// Scopes requests further scopes, such as one that makes the provider include groups.
func (s *Session) Scopes(more ...string) { s.conf.Scopes = append(s.conf.Scopes, more...) }

// safe reports whether an endpoint URL is acceptable: it is empty or uses HTTPS. Plain HTTP is allowed only if the
// issuer uses it too, on the same host.
func safe(issuer, endpoint string) bool {
	if endpoint == "" {
		return true
	}
	i, err1 := url.Parse(issuer)
	e, err2 := url.Parse(endpoint)
	return err1 == nil && err2 == nil && e.Host != "" &&
		(e.Scheme == "https" || e.Scheme == "http" && i.Scheme == "http" && e.Host == i.Host)
}

func newClient(i Issuer, proxy func(*http.Request) (*url.URL, error)) (*http.Client, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	if len(i.CACert) > 0 {
		conf.RootCAs = x509.NewCertPool()
		if !conf.RootCAs.AppendCertsFromPEM(i.CACert) {
			return nil, errors.New("the issuer's CA certificate cannot be read")
		}
	}
	t := httpclient.Unpooled(httpclient.Options{Proxy: proxy, TLS: conf, MaxHeaderBytes: 32 << 10})
	return &http.Client{Timeout: requestTime, Transport: bounded{t}, CheckRedirect: httpclient.NoRedirects}, nil
}

// bounded truncates responses that are too long.
type bounded struct{ next http.RoundTripper }

func (b bounded) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.next.RoundTrip(r)
	if err == nil {
		resp.Body = struct {
			io.Reader
			io.Closer
		}{io.LimitReader(resp.Body, maxAnswer), resp.Body}
	}
	return resp, err
}

func (s *Session) get(ctx context.Context, u string, out any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u, nil)
	if err != nil {
		return err
	}
	resp, err := s.http.Do(req)
	if err != nil {
		return fmt.Errorf("query the OIDC provider: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("query the OIDC provider: %s: %s", u, resp.Status)
	}
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
		return fmt.Errorf("query the OIDC provider: %s: %w", u, err)
	}
	return nil
}

// with returns a context that makes the OAuth library use the session's HTTP client.
func (s *Session) with(ctx context.Context) context.Context {
	return context.WithValue(ctx, oauth2.HTTPClient, s.http)
}

// idToken extracts the ID token from a token response.
func idToken(t *oauth2.Token, err error) (string, error) {
	if err != nil {
		return "", briefError(err)
	}
	text, _ := t.Extra("id_token").(string)
	if text == "" {
		return "", errors.New("the OIDC provider returned no ID token; allow the scope openid for its client")
	}
	return text, nil
}

// briefError shortens a provider's error, whose full response is too long for a user.
func briefError(err error) error {
	var r *oauth2.RetrieveError
	if errors.As(err, &r) && r.ErrorCode != "" {
		return fmt.Errorf("the OIDC provider refused the login: %s %s", clean(r.ErrorCode), clean(r.ErrorDescription))
	}
	return fmt.Errorf("log in with the OIDC provider: %w", err)
}

// nonceOf reads an ID token's nonce without verifying the token. The cluster verifies it later.
func nonceOf(token string) string {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return ""
	}
	raw, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return ""
	}
	var c struct {
		Nonce string `json:"nonce"`
	}
	if json.Unmarshal(raw, &c) != nil {
		return ""
	}
	return c.Nonce
}

// Prompt tells the user which page to open, and which code to enter there, if any.
type Prompt struct {
	URL  string
	Code string
}

// Device logs in with a code that the user enters on any device (RFC 8628). It calls show once, and then waits until
// the user approves or denies the login, or the code expires.
func (s *Session) Device(ctx context.Context, show func(Prompt)) (string, error) {
	if s.conf.Endpoint.DeviceAuthURL == "" {
		return "", errors.New("the OIDC provider does not support device login; use --browser")
	}
	ctx = s.with(ctx)
	verifier := oauth2.GenerateVerifier()
	d, err := s.conf.DeviceAuth(ctx, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return "", withBrowserHint(briefError(err))
	}
	if !safe(s.issuer.URL, d.VerificationURI) || d.VerificationURI == "" {
		return "", errors.New("the OIDC provider's verification page is not an https URL")
	}
	show(Prompt{URL: d.VerificationURI, Code: clean(d.UserCode)})
	id, err := idToken(s.conf.DeviceAccessToken(ctx, d, oauth2.VerifierOption(verifier)))
	return id, withBrowserHint(err)
}

// withBrowserHint adds the next step to a failed device login. A provider that blocks that flow by policy may say so
// only on its own page, and let the code expire.
func withBrowserHint(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("%w; if the provider blocks device logins, use --browser", err)
}
