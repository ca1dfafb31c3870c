package history

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"loggia/cluster/port"
	"loggia/gallery"
)

const (
	maxMessage      = 64 << 10
	exchangeTimeout = 10 * time.Second
)

// request opens an exchange, which is one signed line in each direction of a connection of port.ProtoHistory. The
// signatures cover the TLS session, so a line cannot be replayed or passed on.
type request struct {
	Node       gallery.NodeID `json:"node"`
	Generation uint64         `json:"generation,omitempty"`
	// Nonce lets the process that has chosen it recognize itself.
	Nonce string `json:"nonce,omitempty"`
	// DialBack asks the receiver to send the nonce to the address that it knows for Node.
	DialBack bool `json:"dialBack,omitempty"`
	// Leader asks whether the receiver has a leader.
	Leader bool `json:"leader,omitempty"`
	// Head is the stamp of a catalog that the sender's history lacks, and Witness describes that catalog.
	Head     *stamp `json:"head,omitempty"`
	Reporter string `json:"witness,omitempty"`

	// Address is the sender's. A receiver of another generation asks there in turn. Release 0.9.0 does not send it.
	Address   string     `json:"address,omitempty"`
	Successor *successor `json:"successor,omitempty"`
}

type response struct {
	State   stamp `json:"state"`
	Own     bool  `json:"own,omitempty"`     // the responding process has chosen the nonce
	Removed bool  `json:"removed,omitempty"` // the sender is no longer a member
	Leader  bool  `json:"leader,omitempty"`  // a quorum has confirmed the state
	// Resumed is when the responder's cluster began to run after its last recovery, at the latest.
	Resumed time.Time `json:"resumed,omitzero"`

	Uptime     spans       `json:"uptime,omitempty"`
	Successor  *successor  `json:"successor,omitempty"`
	Assessment *assessment `json:"assessment,omitempty"` // of the request's Successor, if that has a later generation

	// The result of dialing back: Unique if the sender has responded, or the address of another process with its id.
	Unique bool   `json:"unique,omitempty"`
	Twin   string `json:"twin,omitempty"`
}

var errUnauthentic = errors.New("the peer does not have this cluster's secret")

func purposeOf(conn *tls.Conn, direction string) (string, error) {
	session := conn.ConnectionState()
	binding, err := session.ExportKeyingMaterial("EXPORTER-loggia-history", nil, 32)
	return direction + " " + encoding.EncodeToString(binding), err
}

func send[T signable](conn *tls.Conn, secret signer, direction string, message T) error {
	purpose, err := purposeOf(conn, direction)
	if err == nil {
		_, err = io.WriteString(conn, sign(secret, purpose, message)+"\n")
	}
	return err
}

func receive[T signable](conn *tls.Conn, secret signer, direction string) (message T, err error) {
	purpose, err := purposeOf(conn, direction)
	if err != nil {
		return message, err
	}
	line, err := bufio.NewReader(io.LimitReader(conn, maxMessage)).ReadString('\n')
	if err != nil {
		return message, err
	}
	message, ok := verify[T](secret, purpose, strings.TrimSuffix(line, "\n"))
	if !ok {
		return message, errUnauthentic
	}
	return message, nil
}

// Client asks the nodes of a cluster about their state. It needs no certificate, and its node need not be running.
type Client struct {
	Self    gallery.NodeID
	Secret  []byte
	Network port.Network
}

func (c Client) ask(ctx context.Context, address string, r request) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	conn, err := c.Network.DialHistory(ctx, address)
	if err != nil {
		return response{}, err
	}
	defer conn.NetConn().Close()
	defer context.AfterFunc(ctx, func() { conn.NetConn().Close() })()
	r.Node = c.Self
	if err := send(conn, c.Secret, "request", r); err != nil {
		return response{}, err
	}
	return receive[response](conn, c.Secret, "response")
}

// HasLeader reports whether a node responds at an address, and a quorum confirms its state.
// An empty id stands for any node.
func (c Client) HasLeader(ctx context.Context, id gallery.NodeID, address string) (bool, error) {
	r, err := c.ask(ctx, address, request{Leader: true})
	return (id == "" || r.State.Node == id) && r.Leader, err
}

// Serve responds to one exchange. It implements port.Options.ServeHistory. A node that is fenced does not respond.
func (g *Guard) Serve(ctx context.Context, conn *tls.Conn) {
	r, err := receive[request](conn, g.o.Secret, "request")
	if err != nil || g.wait(ctx, g.attached) != nil {
		return
	}
	g.mu.Lock()
	stopped := g.stopped != nil
	own := g.nonces[r.Nonce]
	g.mu.Unlock()
	if stopped || g.wouldFenceRival(ctx, r) {
		return
	}
	out := g.respond(ctx, r)
	out.Own = own
	_ = send(conn, g.o.Secret, "response", out) // the client treats a missing response as no proof
}

// wouldFenceRival reports whether the sender runs release 0.9.0, and belongs to an original cluster that must continue. That
// release gives way to every successor that responds. The floor does not keep it away, because the state of any release
// can be recovered or restored.
func (g *Guard) wouldFenceRival(ctx context.Context, r request) bool {
	earlier := r.Generation != 0 && r.Generation < g.generation()
	if !earlier || r.Address != "" || g.o.State.View().Node(r.Node) != nil {
		return false
	}
	if !g.originalContinues() {
		g.awaitContacts(ctx, g.formerAddresses(), time.Now()) // the link may have returned only now
	}
	return g.originalContinues()
}

func (g *Guard) respond(ctx context.Context, r request) response {
	generation := g.generation()
	fromSuccessor := r.Successor != nil && r.Generation > generation && generation != 0
	out := response{Leader: (r.Leader || fromSuccessor) && g.reads.Confirm(ctx), Uptime: g.currentUptime()}
	v := g.o.State.View()
	out.State = stampOf(g.o.Self, v, stampedMarks)
	out.Successor = g.successorOf(v)
	if r.Address != "" && r.Generation != generation && v.Node(g.o.Self) != nil {
		g.askInTurn(r.Address, fromSuccessor)
	}
	if fromSuccessor {
		invited := g.wasInvited(r.Address)
		g.mu.Lock()
		out.Assessment = new(g.assessLocked(r.Successor, invited))
		g.mu.Unlock()
	}
	cluster := v.Cluster()
	sender := v.Node(r.Node)
	switch {
	case cluster == nil:
	case sender == nil:
		// A recovered state does not list a node as removed if that node had joined after it.
		lost := r.Generation != 0 && r.Generation < cluster.Generation
		out.Removed = (lost || slices.Contains(cluster.Removed, r.Node)) && g.outOfRaft(r.Node)
		out.Resumed = g.resumedAt(cluster)
	case r.Head != nil:
		g.add(&evidence{source: source{kind: fromRelay, name: string(r.Node)}, stamp: *r.Head, reporter: r.Reporter, proof: true})
	case r.DialBack && r.Node != g.o.Self:
		ctx, cancel := context.WithTimeout(ctx, g.o.Timeout)
		defer cancel()
		found, err := g.o.ask(ctx, sender.Address, request{Nonce: r.Nonce})
		out.Unique = found.Own
		if err == nil && found.State.Node == r.Node && !found.Own {
			out.Twin = sender.Address
		}
	}
	return out
}

// wait returns nil once a channel is closed, or an error if the context or the guard ends first.
func (g *Guard) wait(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-g.ctx.Done():
		return g.ctx.Err()
	}
}
