package gossip

import (
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/hashicorp/memberlist"
)

// backlog is a transport on which packets are waiting before memberlist starts.
type backlog struct {
	*memberlist.MockTransport
	packets chan *memberlist.Packet
}

func (b backlog) PacketCh() <-chan *memberlist.Packet { return b.packets }

// alivePacket is memberlist's message that "n@127.0.0.1:1" is alive: its type, and a MessagePack map.
func alivePacket(incarnation uint32) *memberlist.Packet {
	message := binary.BigEndian.AppendUint32([]byte("\x04\x85\xabIncarnation\xce"), incarnation)
	message = append(message, "\xa4Node\xadn@127.0.0.1:1\xa4Addr\xa4\x7f\x00\x00\x01\xa4Port\x01\xa3Vsn\xa6\x01\x05\x02\x00\x00\x00"...)
	return &memberlist.Packet{Buf: message, From: &net.UDPAddr{}}
}

// The peers of a restarted node still spread messages about its previous process.
func TestStartBesideMessagesOfThePreviousProcess(t *testing.T) {
	const starts, packets = 300, 500
	for start := range starts {
		transport := backlog{new(memberlist.MockNetwork).NewTransport("n"), make(chan *memberlist.Packet, packets)}
		for i := range uint32(packets) {
			transport.packets <- alivePacket(10 * (packets - i)) // memberlist handles the last one first
		}
		g, err := Start(Options{Node: "n", Bind: "127.0.0.1:1", Advertise: "127.0.0.1:1", Transport: transport,
			Output: io.Discard, OnFatal: func(err error) { t.Error(err) }})
		if err != nil {
			t.Fatal(err)
		}
		if g.list.NumMembers() != 1 {
			t.Fatalf("after start %d, memberlist counts its own node as dead", start)
		}
		if err := g.list.Shutdown(); err != nil { // the transport cannot send what Stop announces
			t.Fatal(err)
		}
	}
}
