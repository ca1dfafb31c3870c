package httpclient

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"time"
)

const (
	// lookupTimeout lets the resolver wait for a dead name server once for each of several search domains.
	lookupTimeout = 45 * time.Second
	// nextAddressDelay is how long a connection attempt runs before the host's next address is tried too, as in RFC 8305.
	nextAddressDelay = 300 * time.Millisecond
)

type networkKey struct{}

// WithNetwork makes Dial connect through dial for the requests of a context. Tests use it to run whole commands in
// virtual time.
func WithNetwork(ctx context.Context, dial func(ctx context.Context, network, address string) (net.Conn, error)) context.Context {
	return context.WithValue(ctx, networkKey{}, dialFunc(dial))
}

// Dial returns a function like d.DialContext for TCP, except that d.Timeout applies to each address of a host
// separately, and does not include the DNS lookup. Otherwise an unresponsive first name server could use up the whole
// timeout.
func Dial(d *net.Dialer) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if dial, ok := ctx.Value(networkKey{}).(dialFunc); ok {
			return dial(ctx, network, address)
		}
		host, port, err := net.SplitHostPort(address)
		if _, notLiteral := netip.ParseAddr(host); err != nil || host == "" || notLiteral == nil {
			return d.DialContext(ctx, network, address)
		}

		lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		ips, err := d.Resolver.LookupIPAddr(lookup, host)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: err}
		}
		var addresses []string
		for _, ip := range ips {
			addresses = append(addresses, net.JoinHostPort(ip.String(), port))
		}
		return dialFirst(ctx, d.DialContext, network, addresses)
	}
}

// dialFirst returns the first connection to any of the addresses, or else the first error. It starts on the next address
// when one fails or is slow.
func dialFirst(ctx context.Context, dial dialFunc, network string, addresses []string) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	returned := make(chan struct{})
	defer close(returned)
	try := func(address string) {
		conn, err := dial(ctx, network, address)
		select {
		case results <- result{conn, err}:
		case <-returned:
			if err == nil {
				conn.Close()
			}
		}
	}

	var firstErr error
	for started, failed := 0, 0; failed < len(addresses); {
		var next <-chan time.Time
		if started < len(addresses) {
			go try(addresses[started])
			started++
			next = time.After(nextAddressDelay)
		}
		select {
		case <-next:
		case r := <-results:
			if r.err == nil {
				return r.conn, nil
			}
			firstErr = cmp.Or(firstErr, r.err)
			failed++
		}
	}
	return nil, cmp.Or[error](firstErr, &net.AddrError{Err: "no address to dial"})
}
