package simnet

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// gossip is memberlist's transport over the network.
type gossip struct {
	host    *Host
	port    int
	door    net.Listener
	packets chan *memberlist.Packet
	streams chan net.Conn
	over    chan struct{}
	work    sync.WaitGroup
}

// Gossip opens a port for memberlist. The host's name must be an IP address.
func (h *Host) Gossip(port int) (memberlist.Transport, error) {
	door, err := h.Listen(fmt.Sprint(port))
	if err != nil {
		return nil, err
	}
	g := &gossip{host: h, port: port, door: door, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), over: make(chan struct{})}
	in := h.Packets(fmt.Sprint(port))
	g.work.Go(func() { g.receive(in) })
	g.work.Go(g.accept)
	return g, nil
}

func (g *gossip) receive(in <-chan Packet) {
	for {
		select {
		case p := <-in:
			from := &net.UDPAddr{IP: net.ParseIP(p.From), Port: g.port}
			select {
			case g.packets <- &memberlist.Packet{Buf: p.Data, From: from, Timestamp: time.Now()}:
			case <-g.over:
				return
			}
		case <-g.over:
			return
		}
	}
}

func (g *gossip) accept() {
	for {
		c, err := g.door.Accept()
		if err != nil {
			return
		}
		select {
		case g.streams <- c:
		case <-g.over:
			c.Close()
			return
		}
	}
}

// FinalAdvertiseAddr and the following methods implement memberlist.Transport.
func (g *gossip) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.ParseIP(g.host.name), g.port, nil
}

func (g *gossip) WriteTo(b []byte, addr string) (time.Time, error) {
	g.host.Send(addr, b)
	return time.Now(), nil
}

func (g *gossip) PacketCh() <-chan *memberlist.Packet { return g.packets }

func (g *gossip) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return g.host.Dial(ctx, addr)
}

func (g *gossip) StreamCh() <-chan net.Conn { return g.streams }

func (g *gossip) Shutdown() error {
	close(g.over)
	err := g.door.Close()
	g.work.Wait()
	return err
}
