package dev

import (
	"fmt"
	"math/rand/v2"
	"net"
)

// loggia dev picks a port some time before it binds it. These ports are below the usual ephemeral range,
// so that no outgoing connection takes one in between.
const firstPort, endPort = 20000, 32768

// freeAddress picks a free loopback port that is even (parity 0) or odd (1), which keeps a node's two ports apart.
func freeAddress(parity int) (address string, err error) {
	for range 100 {
		address = fmt.Sprintf("127.0.0.1:%d", firstPort+2*rand.IntN((endPort-firstPort)/2)+parity)
		if err = probePort(address); err == nil {
			return address, nil
		}
	}
	return "", fmt.Errorf("--port 0: found no free port: %w", err)
}

// probePort fails unless the address is free for both TCP and UDP, as gossip requires.
func probePort(address string) error {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	return udp.Close()
}
