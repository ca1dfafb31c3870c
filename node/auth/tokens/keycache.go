package tokens

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"loggia/api/sts"
	"loggia/gallery"
	"loggia/internal/httpclient"
	"loggia/internal/outgoing"
	"loggia/internal/steady"
)

// Limits on requests to an external provider. An operator configures its address, but its responses are untrusted.
const (
	fetchTimeout     = 10 * time.Second // for one document
	maxDocument      = 256 << 10        // bytes
	maxIssuerKeys    = 64
	freshFor         = time.Hour        // keys are cached for this long
	staleFor         = 24 * time.Hour   // and for this long while the provider is unreachable
	minFetchInterval = 20 * time.Second // between two fetches, even if tokens name unknown key ids
	maxIssuers       = 64               // providers whose keys are cached
)

// keyCache caches the keys of external providers.
type keyCache struct {
	clock steady.Source
	proxy outgoing.Proxy

	mu   sync.Mutex
	sets map[string]*keySet // by issuer id and etag, so that a changed issuer starts with no keys
}

func newKeyCache(clock steady.Source, proxy outgoing.Proxy) *keyCache {
	return &keyCache{clock: clock, proxy: proxy, sets: map[string]*keySet{}}
}

// keySet holds the keys of one provider. The caller that fetches them holds fetching, and the others use the cached
// keys.
type keySet struct {
	fetching chan struct{}

	mu      sync.Mutex
	keys    []jose.JSONWebKey
	fetched time.Time // time of the last fetch
	got     time.Time // time of the last successful fetch
}

func (o *keyCache) set(i *gallery.Issuer) *keySet {
	o.mu.Lock()
	defer o.mu.Unlock()
	name := fmt.Sprintf("%s/%d", i.ID, i.ETag)
	s := o.sets[name]
	if s == nil {
		if len(o.sets) >= maxIssuers {
			clear(o.sets)
		}
		s = &keySet{fetching: make(chan struct{}, 1)}
		o.sets[name] = s
	}
	return s
}

// keysFor returns a provider's keys with a key id, or all its keys if the id is empty. It fetches them if the cached
// ones are old or lack that id.
func (o *keyCache) keysFor(ctx context.Context, i *gallery.Issuer, kid string) ([]any, error) {
	s := o.set(i)
	if found, enough := s.find(kid, o.clock.Now()); enough {
		return found, s.errWithoutFetch(found)
	}
	select {
	case s.fetching <- struct{}{}:
		defer func() { <-s.fetching }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	found, enough := s.find(kid, o.clock.Now()) // another caller may have fetched them meanwhile
	if enough {
		return found, s.errWithoutFetch(found)
	}
	// A caller that disconnects must not make the issuer look unreachable to the others.
	keys, err := fetchKeys(context.WithoutCancel(ctx), i, o.proxy)
	s.store(keys, err, o.clock.Now())
	if err != nil && len(found) == 0 {
		return nil, err
	}
	found, _ = s.find(kid, o.clock.Now())
	return found, nil
}

// find returns the cached keys for a key id. enough is true if a fetch is unnecessary or not allowed yet.
func (s *keySet) find(kid string, now time.Time) (found []any, enough bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.keys {
		if (kid == "" || k.KeyID == kid) && now.Sub(s.got) < staleFor {
			found = append(found, k.Key)
		}
	}
	fresh := len(found) > 0 && now.Sub(s.got) < freshFor
	return found, fresh || !s.fetched.IsZero() && now.Sub(s.fetched) < minFetchInterval
}

// errWithoutFetch returns an error if the cached keys cannot decide about a token.
func (s *keySet) errWithoutFetch(found []any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.got.IsZero() {
		return errSilent
	}
	if len(found) == 0 {
		return errFetchTooSoon
	}
	return nil
}

// errFetchTooSoon means that the provider may have added the token's key since the last fetch.
var errFetchTooSoon = fmt.Errorf("%w: its key is unknown, and keys are fetched at most every %s", sts.ErrInconclusive, minFetchInterval)

var errSilent = errors.New("the OIDC provider was recently unreachable; try again shortly")

func (s *keySet) store(keys []jose.JSONWebKey, err error, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fetched = now
	if err == nil {
		s.keys = keys
		s.got = now
	}
}

// fetchKeys reads the issuer's discovery document (OpenID Connect Discovery, section 4) and then its keys.
func fetchKeys(ctx context.Context, i *gallery.Issuer, proxy outgoing.Proxy) ([]jose.JSONWebKey, error) {
	cl, err := issuerClient(i, proxy)
	if err != nil {
		return nil, err
	}
	defer cl.CloseIdleConnections()

	var doc struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	if err := fetch(ctx, cl, wellKnown(i.URL), &doc); err != nil {
		return nil, err
	}
	if doc.Issuer != i.URL {
		return nil, fmt.Errorf("issuer %s: the discovery document names another issuer", i.Name)
	}
	if !sameSafety(i.URL, doc.Keys) {
		return nil, fmt.Errorf("issuer %s: its jwks_uri must be an https URL", i.Name)
	}

	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := fetch(ctx, cl, doc.Keys, &set); err != nil {
		return nil, err
	}
	if len(set.Keys) > maxIssuerKeys {
		return nil, fmt.Errorf("issuer %s: has more than %d keys", i.Name, maxIssuerKeys)
	}

	var out []jose.JSONWebKey
	for _, raw := range set.Keys {
		var k jose.JSONWebKey
		// Skip keys of unknown types and keys that are not for signatures.
		if json.Unmarshal(raw, &k) == nil && k.Valid() && k.IsPublic() && (k.Use == "" || k.Use == "sig") {
			out = append(out, k)
		}
	}
	return out, nil
}

func wellKnown(issuer string) string {
	for len(issuer) > 0 && issuer[len(issuer)-1] == '/' {
		issuer = issuer[:len(issuer)-1]
	}
	return issuer + "/.well-known/openid-configuration"
}

// sameSafety reports whether a URL from a discovery document is as secure as the issuer's. It must use HTTPS, unless
// the issuer itself uses plain HTTP.
func sameSafety(issuer, named string) bool {
	i, err1 := url.Parse(issuer)
	n, err2 := url.Parse(named)
	return err1 == nil && err2 == nil && n.Host != "" && n.User == nil &&
		(n.Scheme == "https" || n.Scheme == "http" && i.Scheme == "http" && n.Host == i.Host)
}

// issuerClient returns the HTTP client for a provider. It uses only the configured proxy, follows no redirects, keeps
// no cookies, and trusts the provider's CA if one is configured.
func issuerClient(i *gallery.Issuer, proxy outgoing.Proxy) (*http.Client, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	if len(i.CACert) > 0 {
		conf.RootCAs = x509.NewCertPool()
		if !conf.RootCAs.AppendCertsFromPEM(i.CACert) {
			return nil, fmt.Errorf("issuer %s: its CA certificate cannot be read", i.Name)
		}
	}
	return &http.Client{Timeout: fetchTimeout,
		Transport: httpclient.Unpooled(httpclient.Options{
			Proxy:          proxy,
			TLS:            conf,
			MaxHeaderBytes: 32 << 10,
			Dial:           (&net.Dialer{Timeout: fetchTimeout}).DialContext,
		}),
		CheckRedirect: func(*http.Request, []*http.Request) error { return errRedirect },
	}, nil
}

var errRedirect = errors.New("the OIDC provider sent a redirect; configure its final URL")

func fetch(ctx context.Context, cl *http.Client, u string, out any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u, nil)
	if err != nil {
		return fmt.Errorf("query the OIDC provider: %w", err)
	}
	req.Header.Set("Accept", "application/json")
	resp, err := cl.Do(req)
	if err != nil {
		return fmt.Errorf("query the OIDC provider: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("query the OIDC provider: %s: %s", u, resp.Status)
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument+1))
	if err != nil {
		return fmt.Errorf("query the OIDC provider: %s: %w", u, err)
	}
	if len(b) > maxDocument {
		return fmt.Errorf("query the OIDC provider: %s: more than %d bytes", u, maxDocument)
	}
	if err := json.Unmarshal(b, out); err != nil {
		return fmt.Errorf("query the OIDC provider: %s: %w", u, err)
	}
	return nil
}

// CheckIssuer refuses an issuer that cannot be contacted securely. It must use HTTPS or a loopback address.
func CheckIssuer(i *gallery.Issuer) error {
	bad := func(field, rule string) error {
		return &gallery.Error{Kind: gallery.ErrInvalid, Op: "configure issuer", Field: field, Message: rule}
	}
	u, err := url.Parse(i.URL)
	if err != nil || u.Host == "" {
		return bad("url", "must be an https URL")
	}
	ip := net.ParseIP(u.Hostname())
	if u.Scheme != "https" && (ip == nil || !ip.IsLoopback()) {
		return bad("url", "must be an https URL; plain http is for a loopback address only")
	}
	if len(i.CACert) > 0 && !x509.NewCertPool().AppendCertsFromPEM(i.CACert) {
		return bad("caCert", "must be a certificate in PEM")
	}
	return nil
}
