package connection

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"slices"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cmd/loggia/workflow/contexts"
)

const (
	discoveryTimeout  = 2 * time.Second
	discoveryInterval = time.Hour // how often a context's fallbacks are refreshed
	maxFallbacks      = 16
)

// Fallbacks asks the cluster for the nodes that are not among s.Addresses, so that a client can fail over to them. If
// none of s.Addresses belongs to a node, the client connects through a load balancer or NAT, and Fallbacks returns no
// nodes. A saved fallback that belongs to a node also counts as a direct connection, since the node at the context's
// address may have been removed.
func (s *Settings) Fallbacks(ctx context.Context, cl *client.Client) (found contexts.Discovery, _ error) {
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	me, err := cl.Me(ctx)
	if err != nil {
		return found, err
	}

	// Add the nodes of the region, because me.Nodes may be truncated.
	var nodes []v1.NodeAddress
	for _, node := range slices.Sorted(slices.Values(NodeURLs(me.RegionNodes))) {
		nodes = append(nodes, v1.NodeAddress{URL: node, Region: me.Region})
	}
	nodes = slices.Concat(me.Nodes, nodes)
	if len(nodes) == 0 {
		return found, nil
	}

	var given []string
	for _, address := range NodeURLs(s.Addresses) {
		given = append(given, endpoints(ctx, address)...)
	}

	found.Region = nodes[0].Region
	direct := false
	for i, node := range nodes {
		u, err := url.Parse(node.URL)
		switch {
		case err != nil || "https://"+u.Host != node.URL || slices.Contains(nodes[:i], node):
		case slices.ContainsFunc(endpoints(ctx, node.URL), func(e string) bool { return slices.Contains(given, e) }):
			direct = true
		case len(found.Fallbacks)+len(found.Remote) == maxFallbacks:
		case node.Region == found.Region:
			found.Fallbacks = append(found.Fallbacks, node.URL)
		default:
			found.Remote = append(found.Remote, node)
		}
		direct = direct || s.saved != nil && slices.Contains(s.saved.URLs(), node.URL)
	}

	if !direct {
		return contexts.Discovery{}, ctx.Err()
	}
	return found, nil
}

// endpoints returns the host:port of a URL, by name and by each IP address.
func endpoints(ctx context.Context, address string) (list []string) {
	u, err := url.Parse(address)
	if err != nil {
		return nil
	}
	ips, _ := net.DefaultResolver.LookupHost(ctx, u.Hostname()) // behind a proxy, names may not resolve
	for _, host := range append(ips, u.Hostname()) {
		list = append(list, net.JoinHostPort(host, cmp.Or(u.Port(), "443")))
	}
	return list
}

// DiscoverFallbacks is Fallbacks for a new context. It returns none if the cluster is unreachable or needs a login.
func (s *Settings) DiscoverFallbacks(ctx context.Context) (found contexts.Discovery) {
	s.NoRetry = true
	cl, err := s.Client()
	if err != nil {
		return found
	}
	defer cl.Close()
	found, _ = s.Fallbacks(ctx, cl)
	return found
}

// Rediscover updates the fallbacks of the context in use, whatever their age. It keeps them if it finds none.
func (s *Settings) Rediscover(ctx context.Context) {
	if s.saved == nil {
		return
	}
	s.Addresses = s.saved.Addresses
	if found := s.DiscoverFallbacks(ctx); len(found.URLs()) > 0 {
		found.Discovered = time.Now()
		_ = contexts.SetFallbacks(s.contextName, s.saved.Addresses, found) // the file may be read-only
	}
}

// RefreshContext updates the fallbacks of the context in use once per discoveryInterval. After a failure, it waits for
// the next interval. While the cluster has only one node, it checks on every call, so that the context learns of a
// second node before the first one can fail.
func (s *Settings) RefreshContext(ctx context.Context, cl *client.Client) {
	if s.saved == nil || ctx.Err() != nil {
		return
	}
	if home := cl.AwayFrom(); home != "" {
		s.Log.Notef("note: region %s is unavailable; used %s, with the names of %[1]s", home, cl.Address())
	}
	due := time.Since(s.saved.Discovered).Abs() >= discoveryInterval
	if alone := s.saved.Region != "" && len(s.saved.URLs()) == 0; !due && !alone {
		return
	}
	found, err := s.Fallbacks(ctx, cl)
	if err != nil {
		found = s.saved.Discovery
	}
	found.Discovered = time.Now()
	if due || len(found.URLs()) > 0 {
		_ = contexts.SetFallbacks(s.contextName, s.saved.Addresses, found) // the file may be read-only
	}
}

// SavedFallbacks returns the other nodes that the context in use has learned, in the order of preference.
func (s *Settings) SavedFallbacks() []string {
	if s.saved == nil {
		return nil
	}
	return s.saved.URLs()
}

// ClientAt is like Client, but connects to the given addresses. If it finds no token for them, it uses the login that
// is saved for s.Addresses.
func (s *Settings) ClientAt(addresses []string) (*client.Client, error) {
	if err := s.ApplyContext(); err != nil {
		return nil, err
	}
	moved := *s
	moved.Addresses = addresses
	token, err := moved.currentToken()
	if token == "" && err == nil {
		token, err = s.currentToken()
	}
	if err != nil {
		return nil, err
	}
	s.warnOfIgnoredClientID(token)
	return moved.ClientWith(token)
}
