package node

import (
	"fmt"
	"net"
	"net/http"

	"loggia/internal/trustedproxy"
)

// setTrustedProxies applies trusted_proxies to new connections and requests.
func (n *Node) setTrustedProxies(entries []string) error {
	list, err := trustedproxy.Parse(entries)
	if err != nil {
		return fmt.Errorf("trusted_proxies: %w", err)
	}
	n.proxies.Store(&list)
	return nil
}

func (n *Node) trustsProxy(peer net.Addr) bool { return n.proxies.Load().Trusts(peer.String()) }

// behindProxies gives next the address and host of the client instead of a trusted proxy's.
func (n *Node) behindProxies(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, n.proxies.Load().Resolve(r))
	})
}
