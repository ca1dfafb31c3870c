package dev

import (
	"io"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"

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
	ctx := t.Context()
	defaults := config.Defaults()
	o := Options{Log: io.Discard, Data: t.TempDir(), LogLevel: "error", Zones: 1, GCPeriod: defaults.Collection.Period,
		GCGrace: defaults.Collection.Grace, ScrubPeriod: defaults.Checks.Period, ScrubInterval: defaults.Checks.Quick}
	var nodes []*node.Node
	var token string
	for i, name := range []string{"first", "joining"} {
		address, err := savedAddress(filepath.Join(o.Data, name), "gossip", 0, 1)
		must(err)
		taken, err := net.ListenPacket("udp", address)
		must(err)
		defer taken.Close()
		n, err := startNode(ctx, o, i, name, nodes, token, new(atomic.Bool))
		must(err)
		defer func() { must(n.Stop()) }()
		nodes = append(nodes, n)
		token, err = firstToken(ctx, nodes[0])
		must(err)
		must(WaitReady(ctx, n))
	}
}
