package connection

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"slices"
	"time"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/contexts"
)

const (
	discoveryTimeout  = 2 * time.Second
	discoveryInterval = time.Hour // of a context
	maxFallbacks      = 16
)

// Fallbacks returns the URLs of the region's nodes that are not among the addresses. If none of the addresses is a node's
// own, they lead to a load balancer or through NAT, and it returns none. Saved fallbacks count too, since the node of a
// context's address may have been removed.
func (s *Settings) Fallbacks(ctx context.Context, cl *client.Client) (urls []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	me, err := cl.Me(ctx)
	if err != nil || len(me.RegionNodes) == 0 {
		return nil, err
	}
	var given []string
	for _, address := range NodeURLs(s.Addresses) {
		given = append(given, endpoints(ctx, address)...)
	}
	direct := false
	for _, node := range NodeURLs(me.RegionNodes) {
		if slices.ContainsFunc(endpoints(ctx, node), func(e string) bool { return slices.Contains(given, e) }) {
			direct = true
		} else if u, err := url.Parse(node); err == nil && "https://"+u.Host == node {
			urls = append(urls, node)
			direct = direct || s.saved != nil && slices.Contains(s.saved.Fallbacks, node)
		}
	}
	if !direct {
		return nil, ctx.Err()
	}
	slices.Sort(urls)
	return urls[:min(len(urls), maxFallbacks)], nil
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
func (s *Settings) DiscoverFallbacks(ctx context.Context) []string {
	s.NoRetry = true
	cl, err := s.Client()
	if err != nil {
		return nil
	}
	defer cl.Close()
	urls, _ := s.Fallbacks(ctx, cl)
	return urls
}

// RefreshContext updates the fallbacks of the context in use, if they are old. A failure waits for the next interval.
func (s *Settings) RefreshContext(ctx context.Context, cl *client.Client) {
	if s.saved == nil || time.Since(s.saved.Discovered).Abs() < discoveryInterval || ctx.Err() != nil {
		return
	}
	urls, err := s.Fallbacks(ctx, cl)
	if err != nil {
		urls = s.saved.Fallbacks
	}
	_ = contexts.SetFallbacks(s.contextName, s.saved.Addresses, urls, time.Now()) // the file may be read-only
}
