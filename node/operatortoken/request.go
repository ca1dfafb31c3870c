package operatortoken

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"loggia/api/authn"
	"loggia/api/peer"
	v1 "loggia/api/v1"
	"loggia/cluster/port"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/member"
)

const (
	// retryTimeout covers an election, since the lost machine may have been the leader.
	retryTimeout  = 30 * time.Second
	retryInterval = 500 * time.Millisecond
	// attemptTimeout ends an attempt over a silent link. It is longer than a node waits for a leader.
	attemptTimeout = 20 * time.Second
)

// Request is the command's side.
type Request struct {
	Dir     member.Dir
	Name    string
	TTL     time.Duration // 0: the token does not expire
	Others  []string      // host:port of members to ask if the directory's own node does not respond
	Network port.Network
}

// Send generates a token and returns it once the cluster has committed its hash. It only reads the data directory.
func (r Request) Send(ctx context.Context) (v1.Token, error) {
	node, credentials, err := r.identity()
	if err != nil {
		return v1.Token{}, err
	}
	id := member.NewID()
	secret, hash := authn.NewToken(id)
	token := peer.OperatorToken{ID: gallery.TokenID(id), Hash: hash, Name: r.Name, TTL: r.TTL}

	for began := time.Now(); ; {
		conn, server, err := r.connect(ctx, credentials)
		if err != nil {
			return v1.Token{}, err
		}
		valid, err := attempt(ctx, conn, server, token)
		if err == nil {
			return v1.Token{ID: id, Name: r.Name, Secret: secret, Created: valid.Created, Expires: valid.Expires}, nil
		}
		if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
			return v1.Token{}, &gallery.Error{
				Kind: gallery.ErrForbidden,
				Message: fmt.Sprintf("the cluster rejects the certificate of node %s, because that node was removed or has been "+
					"stopped for too long; use the data directory of a running member", node),
			}
		}
		transient := []gallery.Kind{gallery.ErrNoLeader, gallery.ErrUnknownOutcome, gallery.ErrUnavailable}
		if !slices.Contains(transient, gallery.KindOf(err)) || time.Since(began) > retryTimeout {
			return v1.Token{}, err
		}
		if err := backoff.Sleep(ctx, retryInterval); err != nil {
			return v1.Token{}, err
		}
	}
}

func (r Request) identity() (gallery.NodeID, port.Credentials, error) {
	id, err := r.Dir.Load()
	if errors.Is(err, member.ErrNone) {
		err = &gallery.Error{
			Kind:     gallery.ErrInvalid,
			Resource: string(r.Dir),
			Message:  "must be the data directory of a node, which holds node.json; see the key data in the node's configuration",
		}
	}
	if err != nil {
		return "", port.Credentials{}, err
	}
	files, err := member.OpenCredentials(r.Dir, id, slog.New(slog.DiscardHandler))
	if err != nil {
		return "", port.Credentials{}, err
	}
	if files.Current().CA == nil {
		return "", port.Credentials{}, fmt.Errorf("%s: the node's key cannot be read; start the node, which replaces it", r.Dir)
	}
	return id.Node, files.Current(), nil
}

// connect returns a connection to the first node that responds.
func (r Request) connect(ctx context.Context, credentials port.Credentials) (net.Conn, gallery.NodeID, error) {
	addresses := r.Others
	if own := r.Dir.ListenAddress(); own != "" {
		addresses = append([]string{own}, addresses...)
	}
	var failures []error
	for _, address := range addresses {
		conn, node, err := r.Network.DialAs(ctx, credentials, address)
		if err == nil {
			return conn, gallery.NodeID(node), nil
		}
		failures = append(failures, err)
	}
	return nil, "", &gallery.Error{
		Kind:    gallery.ErrUnavailable,
		Message: "the node does not respond; start it with this release, or name another node with --address",
		Err:     errors.Join(failures...),
	}
}

func attempt(ctx context.Context, conn net.Conn, node gallery.NodeID, t peer.OperatorToken) (peer.TokenValidity, error) {
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	peers := peer.NewClient(func(context.Context, gallery.NodeID) (net.Conn, error) { return conn, nil })
	defer peers.Close()
	return peers.IssueOperatorToken(ctx, node, t)
}
