package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cluster/port"
	"loggia/node/config"
	"loggia/testing/harness/bubble"
	"loggia/testing/harness/simnet"
)

// TestNoSecondClusterWhilePeersRun wipes the first node of a cluster that has no stores to recognize it by.
func TestNoSecondClusterWhilePeersRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network, began := simnet.New(1, 10*time.Millisecond), time.Now()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		start := func(number int, flags map[string]string) *Node {
			ip := fmt.Sprint("10.0.0.", number)
			flags["data"], flags["region"], flags["listen"], flags["gossip-listen"] = t.TempDir(), "a", ip+":7443", ip+":7946"
			options, err := config.Load("", func(string) (string, bool) { return "", false }, flags)
			must(err)
			host := network.Host(ip)
			gossip, err := host.Gossip(7946)
			must(err)
			listen := func(context.Context, string) (net.Listener, error) { return host.Listen("7443") }
			n, err := StartIn(t.Context(), World{Gossip: gossip, Network: port.Network{Dial: host.Dial, Listen: listen},
				Count: func() time.Duration { return time.Since(began) }}, options, "test", slog.New(slog.DiscardHandler))
			must(err)
			t.Cleanup(func() { _ = n.Stop() })
			<-time.After(15 * time.Second)
			return n
		}
		t.Cleanup(func() { <-time.After(2 * time.Minute) }) // probes outlive their nodes

		first := start(1, map[string]string{"bootstrap": "true"})
		token, err := os.ReadFile(first.Dir().TokenFile())
		must(err)
		operator := network.Host("10.0.1.1")
		cl, err := client.New(client.Options{Addresses: []string{"https://10.0.0.1:7443"}, Token: strings.TrimSpace(string(token)),
			CACert: first.Dir().CAFile(), Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return operator.Dial(ctx, addr) }})
		must(err)
		defer cl.Close()
		for number := 2; number <= 3; number++ {
			join, err := cl.JoinToken(t.Context(), v1.JoinTokenRequest{Region: "a", Seat: "voter", TTL: "1h"})
			must(err)
			start(number, map[string]string{"join": "10.0.0.1:7443", "token": join.Token})
		}
		must(first.Stop())
		<-time.After(time.Minute)

		wiped := start(1, map[string]string{"bootstrap": "true"})
		if err := wiped.Ready(); err == nil || !strings.Contains(err.Error(), "second cluster") {
			t.Errorf("the wiped node reports: %v", err)
		}
		if _, err := os.Stat(wiped.Dir().TokenFile()); err == nil {
			t.Error("the wiped node created an admin token")
		}
	})
}
