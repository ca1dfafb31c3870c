package main

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"loggia/node"
	"loggia/node/config"
)

func TestDevReplacesTakenGossipPort(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, defaults := devCommands{&cli{err: io.Discard}}, config.Defaults()
	o := devOptions{data: t.TempDir(), level: "error", zones: 1, period: defaults.Collection.Period,
		grace: defaults.Collection.Grace, checks: defaults.Checks.Period, quick: defaults.Checks.Quick}
	var nodes []*node.Node
	var token string
	for i, name := range []string{"first", "joining"} {
		address, err := devAddress(filepath.Join(o.data, name), "gossip", 0, 1)
		must(err)
		taken, err := net.ListenPacket("udp", address)
		must(err)
		defer taken.Close()
		n, err := c.startDevNode(ctx, o, i, name, nodes, token, new(atomic.Bool))
		must(err)
		defer func() { must(n.Stop()) }()
		nodes = append(nodes, n)
		token, err = firstToken(ctx, nodes[0])
		must(err)
		must(ready(ctx, n))
	}
}
