package raftclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"loggia/api/peer"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
)

// ProposalLog is the part of Raft that a Proposer needs.
type ProposalLog interface {
	// Propose returns the result of applying the entry on this node. It fails with gallery.ErrNoLeader if this node is
	// not the leader, in which case nothing was changed, and with gallery.ErrUnknownOutcome if the entry may still take
	// effect.
	Propose(ctx context.Context, data []byte) (command.Result, error)
	// Leader returns the leader that this node knows of.
	Leader() (gallery.NodeID, bool)
	// WaitLeader blocks until a leader is known.
	WaitLeader(ctx context.Context) (gallery.NodeID, error)
	// While returns a context that is also canceled when another node becomes the leader.
	While(ctx context.Context, leader gallery.NodeID) (context.Context, context.CancelFunc)
	WaitApplied(ctx context.Context, index uint64) error
	// WaitLeaderReady waits until this node, as a new leader, has compared its clock with the other voters'. It fails with
	// gallery.ErrNoLeader.
	WaitLeaderReady(ctx context.Context) error
}

// ProposalForwarder sends a node's reports to the leader.
type ProposalForwarder interface {
	// Propose returns the leader's response or error. It fails with gallery.ErrNoLeader if the leader was not
	// reached, in which case nothing was changed, and with gallery.ErrUnknownOutcome if the response was lost.
	Propose(ctx context.Context, leader gallery.NodeID, data []byte) ([]byte, error)
}

// Proposer commits commands and reports. It is safe for concurrent use.
type Proposer struct {
	Self      gallery.NodeID
	Log       ProposalLog
	Forwarder ProposalForwarder
	State     State
	Clock     steady.Source // cluster time, which never jumps
	Guard     *ClockGuard   // optional
	Logger    *slog.Logger  // optional

	refusals sync.Map // command.Kind -> time.Time of the last warning
}

// refusalLogInterval limits the warnings about one kind of report, because its sender keeps retrying.
const refusalLogInterval = 10 * time.Minute

// logRefusal warns of a report that did not reach the Raft log, and will not until a node is upgraded.
func (p *Proposer) logRefusal(kind command.Kind, err error) {
	if last, ok := p.refusals.Load(kind); p.Logger == nil || ok && time.Since(last.(time.Time)) < refusalLogInterval {
		return
	}
	p.refusals.Store(kind, time.Now())
	p.Logger.Warn("a node report was refused; check that all nodes run the same release", "report", kind.String(), "error", err)
}

// checkReport refuses a command that a node may not send on its own behalf.
func (p *Proposer) checkReport(from gallery.NodeID, h command.Header, kind command.Kind) error {
	err := &gallery.Error{Kind: gallery.ErrForbidden, Op: "accept report", Resource: string(from)}
	switch {
	case !kind.IsReport():
		err.Message = kind.String() + " is not a node report"
	case h.Operation != nil:
		err.Message = "a node report cannot start an operation"
	default:
		return nil
	}
	p.logRefusal(kind, err)
	return err
}

// checkVersion refuses a command that the cluster version does not allow, because an older member would have to stop at
// it (M4).
func checkVersion(s State, h command.Header, c command.Command) *gallery.Error {
	need := command.Needs(h, c)
	have := max(ClusterVersion(s), 1)
	if need <= have {
		return nil
	}
	return &gallery.Error{
		Kind: gallery.ErrUnavailable,
		Op:   c.Kind().String(),
		Message: fmt.Sprintf("it needs cluster version %d and the cluster has %d: "+
			"some member runs an older release, is unreachable, or sets cluster.hold_version", need, have),
	}
}

// CheckWrite refuses a user's command that the cluster version does not allow.
func CheckWrite(s State, h command.Header, c command.Command) error {
	if err := checkVersion(s, h, c); err != nil {
		// Only an operator can change this. Forwarding nodes and Azure clients would retry an ErrUnavailable.
		err.Kind = gallery.ErrNotAllowed
		return err
	}
	return nil
}

// Propose commits a user's command with the leader's time. This node must be the leader. When Propose returns, the
// command has been applied on this node.
func (p *Proposer) Propose(ctx context.Context, h command.Header, c command.Command) (command.Result, error) {
	if err := p.Log.WaitLeaderReady(ctx); err != nil {
		return command.Result{}, err
	}
	if err := CheckWrite(p.State, h, c); err != nil {
		return command.Result{}, err
	}
	return p.appendGuarded(ctx, h, c)
}

// append timestamps a command and appends it to the Raft log.
func (p *Proposer) append(ctx context.Context, h command.Header, c command.Command) (command.Result, error) {
	h.Time = p.Clock.Now()
	data, err := command.Encode(h, c)
	if err != nil {
		return command.Result{}, err
	}
	return p.Log.Propose(ctx, data)
}

// Report commits this node's own report through the leader, and returns once it is applied on this node. If apply
// rejects the report, that is the error. Other errors are those of Log and Forwarder. A report may be sent again after
// ErrUnknownOutcome, because its id or its claim's epoch makes it idempotent.
func (p *Proposer) Report(ctx context.Context, c command.Command) (command.Result, error) {
	h := command.Header{Principal: "node " + string(p.Self), Time: p.Clock.Now()}
	// The leader checks its own reports too, so that a single node behaves like a follower.
	if err := p.checkReport(p.Self, h, c.Kind()); err != nil {
		return command.Result{}, err
	}
	if err := checkVersion(p.State, h, c); err != nil {
		return command.Result{}, err
	}

	data, err := command.Encode(h, c)
	if err != nil {
		return command.Result{}, err
	}

	leader, err := p.Log.WaitLeader(ctx)
	if err != nil {
		return command.Result{}, err
	}

	var res command.Result
	if leader == p.Self {
		res, err = p.Propose(ctx, h, c)
	} else {
		res, err = p.send(ctx, leader, data)
	}

	if errors.Is(err, gallery.ErrForbidden) || errors.Is(err, gallery.ErrInvalid) {
		p.logRefusal(c.Kind(), err)
	}
	if err != nil {
		return res, fmt.Errorf("report %s: %w", c.Kind(), err)
	}
	if err := res.Failure(); err != nil {
		return res, err
	}
	return res, nil
}

// send forwards a report to the leader.
func (p *Proposer) send(ctx context.Context, leader gallery.NodeID, data []byte) (command.Result, error) {
	during, over := p.Log.While(ctx, leader)
	out, err := p.Forwarder.Propose(during, leader, data)
	over()
	if err != nil {
		return command.Result{}, err
	}
	res, err := command.DecodeResult(out)
	if err != nil {
		return res, err
	}
	return res, p.Log.WaitApplied(ctx, res.Index)
}

// Accept is the leader's side of Report. It refuses other command kinds. It uses the leader's time, because a node
// whose clock is ahead would otherwise end the claims and grace periods of all nodes.
func (p *Proposer) Accept(ctx context.Context, from gallery.NodeID, data []byte) ([]byte, error) {
	e, err := command.Decode(data)
	if err != nil {
		return nil, &gallery.Error{Kind: gallery.ErrInvalid, Op: "accept report", Err: err}
	}
	if err := p.checkReport(from, e.Header, e.Kind); err != nil {
		return nil, err
	}
	if err := checkVersion(p.State, e.Header, e.Body); err != nil {
		return nil, err
	}
	if err := p.Log.WaitLeaderReady(ctx); err != nil {
		return nil, err
	}
	res, err := p.appendGuarded(ctx, e.Header, e.Body)
	if err != nil {
		return nil, err
	}
	return command.EncodeResult(res)
}

// As returns the value of a result.
func As[T any](res command.Result, err error) (T, error) {
	var zero T
	if err != nil {
		return zero, err
	}
	v, ok := res.Value.(*T)
	if !ok {
		return zero, errors.New("unexpected result type from the Raft log")
	}
	return *v, nil
}

// Forwarder forwards a node's writes to the leader. It is safe for concurrent use.
//
// If the response is missing or incomplete, its methods fail with gallery.ErrUnknownOutcome, because the leader may
// have received the write. If no connection was made, they fail with gallery.ErrNoLeader, and nothing was changed.
type Forwarder struct{ Peers *peer.Client }

// Propose implements ProposalForwarder.
func (f Forwarder) Propose(ctx context.Context, leader gallery.NodeID, data []byte) ([]byte, error) {
	var m connTrace
	out, err := f.Peers.Propose(m.trace(ctx), leader, data)
	if err != nil && !fromLeader(err) {
		err = m.noResponse("propose", leader, err)
	}
	return out, err
}

// Forward forwards a client's write request and returns the leader's response, whatever its status. The caller closes
// the response body.
func (f Forwarder) Forward(r *http.Request, leader gallery.NodeID, body []byte) (*http.Response, error) {
	var m connTrace
	resp, err := f.Peers.Forward(r.WithContext(m.trace(r.Context())), leader, body)
	if err != nil {
		err = m.noResponse("forward to the leader", leader, err)
	}
	return resp, err
}

// connTrace records whether a request got a connection, and so may have been sent.
type connTrace struct{ connected atomic.Bool }

func (m *connTrace) trace(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { m.connected.Store(true) }})
}

// noResponse returns the error for a request that got no response.
func (m *connTrace) noResponse(op string, leader gallery.NodeID, err error) error {
	if !m.connected.Load() { // an election is about to begin, and clients wait for those
		return &gallery.Error{Kind: gallery.ErrNoLeader, Op: op, Message: "the leader cannot be reached", Err: err}
	}
	return &gallery.Error{
		Kind:     gallery.ErrUnknownOutcome,
		Op:       op,
		Resource: string(leader),
		Message:  "the leader did not respond; the write may or may not have taken effect",
		Err:      err,
	}
}

// fromLeader reports whether err is the leader's own refusal. Such an error has no operation and no local cause.
func fromLeader(err error) bool {
	var call *url.Error
	var g *gallery.Error
	return !errors.As(err, &call) && errors.As(err, &g) && g.Op == ""
}
