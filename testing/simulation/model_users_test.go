//go:build full

package simulation

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

// API versions of the ARM resource types.
const (
	resourcesAPI = "2022-09-01"
	galleriesAPI = "2024-03-03"
	disksAPI     = "2023-10-02"
	locksAPI     = "2020-05-01"
)

const compute = "/providers/Microsoft.Compute"

// object is a JSON object.
type object = map[string]any

// user is a principal with a token, and the subscription in which it looks up names.
type user struct {
	name, id, token string
	subscription    string
}

// tenant has one subscription, and is a user who owns it. All tenants use the same names for groups and galleries.
type tenant struct {
	*user
	tenantID string
}

func (t *tenant) scope() string            { return "/subscriptions/" + t.subscription }
func (t *tenant) group(name string) string { return t.scope() + "/resourceGroups/" + name }

// visiting returns the user with another tenant's subscription selected.
func (u *user) visiting(t *tenant) *user {
	return &user{name: u.name, id: u.id, token: u.token, subscription: t.subscription}
}

func (s *sim) other(t *tenant) *tenant { return s.tenants[1-slices.Index(s.tenants, t)] }

// tenantSetup lists what the op files create in each new tenant, after its groups and galleries.
var tenantSetup []func(*sim, *tenant)

func (s *sim) createTenants() {
	s.operator = &user{name: "operator", token: s.token}
	for _, name := range []string{"ann", "bob"} {
		t := s.createTenant(name)
		s.tenants = append(s.tenants, t)
		s.createGalleries(t)
		for _, setup := range tenantSetup {
			setup(s, t)
		}
	}
}

func (s *sim) createTenant(name string) *tenant {
	t := &tenant{user: &user{}}
	s.must(s.operator, "create tenant "+name, func(ctx context.Context, c *session) error {
		created, err := c.CreateTenant(ctx, v1.Tenant{Name: name})
		if err != nil {
			return err
		}
		// The model is sorted by resource id, so an id that starts at random would change what a seed picks.
		id := fmt.Sprintf("%.4x%s", name+"----", created.ID[8:])
		subscription, err := c.CreateSubscription(ctx, v1.Subscription{ID: id, Tenant: created.ID, Name: name})
		t.tenantID, t.subscription = created.ID, subscription.ID
		return err
	})
	t.user = s.createUser(t, name, "Owner")
	for _, group := range []string{"images", "disks"} {
		s.must(t.user, "create group "+group, arm(http.MethodPut, t.group(group), resourcesAPI, object{"location": "a"}))
	}
	return t
}

// createUser creates a principal with a role on the tenant's subscription.
func (s *sim) createUser(t *tenant, name, role string) *user {
	u := &user{name: name, subscription: t.subscription}
	s.must(s.operator, "create user "+name, func(ctx context.Context, c *session) error {
		p, err := c.CreatePrincipal(ctx, v1.PrincipalRequest{Kind: "ServicePrincipal", Name: name, Tenant: t.tenantID})
		if err != nil {
			return err
		}
		if _, err := c.Assign(ctx, v1.AssignmentRequest{Principal: p.ID, Role: role, Scope: t.scope()}); err != nil {
			return err
		}
		token, err := c.CreateToken(ctx, v1.TokenRequest{Name: name, Principal: p.ID})
		u.id, u.token = p.ID, token.Secret
		return err
	})
	return u
}

// session is one user's connection to one node.
type session struct {
	*client.Client
	sessionKey
	http *http.Client
}

type sessionKey struct {
	user    user
	address string
}

func (s *sim) session(u *user, m *machine) *session {
	s.addressMu.Lock()
	key := sessionKey{*u, m.ip + ":" + apiPort}
	s.addressMu.Unlock()
	if c := s.sessions[key]; c != nil {
		return c
	}
	host := s.regions[m.region].person
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return host.Dial(ctx, addr) }
	cl, err := client.New(client.Options{Addresses: []string{"https://" + key.address}, Token: u.token, CACert: s.ca,
		Subscription: u.subscription, Dial: dial})
	s.require(err)
	ca, err := os.ReadFile(s.ca)
	s.require(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := &http.Transport{DialContext: dial, TLSClientConfig: &tls.Config{RootCAs: roots}}
	s.sessions[key] = &session{cl, key, &http.Client{Transport: transport}}
	return s.sessions[key]
}

func (s *sim) disconnect() {
	for _, c := range s.sessions {
		c.Close()
		c.http.CloseIdleConnections()
	}
	clear(s.sessions)
}

// send makes a plain HTTP request, without a token, to the session's node, whatever host the URL names.
func (c *session) send(ctx context.Context, method, link string, header http.Header, body io.Reader) ([]byte, error) {
	u, err := url.Parse(link)
	if err != nil {
		return nil, err
	}
	u.Host = c.address
	req, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if resp.StatusCode < 300 {
		return data, err
	}
	kind, ok := map[int]gallery.Kind{http.StatusForbidden: gallery.ErrForbidden, http.StatusNotFound: gallery.ErrNotFound,
		http.StatusConflict: gallery.ErrConflict, http.StatusGone: gallery.ErrRevoked}[resp.StatusCode]
	if !ok {
		kind = gallery.ErrUnavailable
	}
	return nil, fmt.Errorf("%w: %s: %s", kind, resp.Status, data)
}

// regionNames returns the cluster's regions in order.
func (s *sim) regionNames() []string { return slices.Sorted(maps.Keys(s.regions)) }

// nodeIn picks a node of the regions, or of the cluster if none is given. It prefers those that the current fault
// spares, so that work continues during the fault.
func (s *sim) nodeIn(regions ...string) *machine {
	candidates := slices.DeleteFunc(slices.Clone(s.nodes), func(m *machine) bool {
		return len(regions) > 0 && !slices.Contains(regions, m.region)
	})
	first, second := pick(s, candidates), pick(s, candidates)
	if s.mishap != nil && s.mishap.victim == first {
		return second
	}
	return first
}
