package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cluster/port"
	"loggia/node/config"
	"loggia/testing/harness/simnet"
)

// simulatedCluster is three voters without stores on a simulated network. It runs in a synctest bubble.
type simulatedCluster struct {
	t       *testing.T
	network *simnet.Network
	began   time.Time
	nodes   []*Node
	client  *client.Client // the operator's

	refusing sync.Map // the addresses that refuse new connections from nodes; open ones continue
}

func newSimulatedCluster(t *testing.T) *simulatedCluster {
	c := &simulatedCluster{t: t, network: simnet.New(1, 10*time.Millisecond), began: time.Now()}
	t.Cleanup(func() { <-time.After(2 * time.Minute) }) // probes outlive their nodes
	first := c.start(1, map[string]string{"bootstrap": "true"})
	token, err := os.ReadFile(first.Dir().TokenFile())
	c.must(err)
	operator := c.network.Host("10.0.1.1")
	c.client, err = client.New(client.Options{Token: strings.TrimSpace(string(token)), CACert: first.Dir().CAFile(),
		Addresses: []string{"https://10.0.0.1:7443", "https://10.0.0.2:7443", "https://10.0.0.3:7443"},
		Dial:      func(ctx context.Context, _, addr string) (net.Conn, error) { return operator.Dial(ctx, addr) }})
	c.must(err)
	t.Cleanup(func() { c.client.Close() })
	for number := 2; number <= 3; number++ {
		join, err := c.client.JoinToken(t.Context(), v1.JoinTokenRequest{Region: "a", Seat: "voter", TTL: "1h"})
		c.must(err)
		c.start(number, map[string]string{"join": "10.0.0.1:7443", "token": join.Token})
	}
	return c
}

func (c *simulatedCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// start runs a node with an empty data directory at 10.0.0.number.
func (c *simulatedCluster) start(number int, flags map[string]string) *Node {
	return c.startIn(c.t.TempDir(), number, flags)
}

func (c *simulatedCluster) startIn(data string, number int, flags map[string]string) *Node {
	ip := fmt.Sprint("10.0.0.", number)
	flags["data"], flags["region"], flags["listen"], flags["gossip-listen"] = data, "a", ip+":7443", ip+":7946"
	options, err := config.Load("", func(string) (string, bool) { return "", false }, flags)
	c.must(err)
	host := c.network.Host(ip)
	gossip, err := host.Gossip(7946)
	c.must(err)
	listen := func(context.Context, string) (net.Listener, error) { return host.Listen("7443") }
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		if _, refused := c.refusing.Load(address); refused {
			return nil, syscall.ECONNREFUSED
		}
		return host.Dial(ctx, address)
	}
	n, err := StartIn(c.t.Context(), World{Gossip: gossip, Network: port.Network{Dial: dial, Listen: listen},
		Count: func() time.Duration { return time.Since(c.began) }}, options, "test", slog.New(slog.DiscardHandler))
	c.must(err)
	c.t.Cleanup(func() { _ = n.Stop() })
	c.nodes = append(c.nodes, n)
	<-time.After(15 * time.Second)
	return n
}
