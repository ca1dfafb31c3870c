package member

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"loggia/api/respond"
	v1 "loggia/api/v1"
	"loggia/cluster/membership"
	"loggia/cluster/pki"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/digest"
	"loggia/internal/httpclient"
	"loggia/node/raftclient"
)

// JoinRequest is the body of POST /v1/join, which a new node sends.
type JoinRequest struct {
	Token  string       `json:"token"`  // id of the join token
	Secret []byte       `json:"secret"` // of the join token
	Node   gallery.Node `json:"node"`
	Hosts  []string     `json:"hosts"`
	CSR    string       `json:"csr"`   // PEM
	Knows  uint32       `json:"knows"` // command.CurrentVersion of the new node's release
}

type JoinResponse struct {
	Cluster    gallery.ClusterID `json:"cluster"`
	Generation uint64            `json:"generation"`
	Cert       string            `json:"cert"` // PEM
	CA         string            `json:"ca"`   // PEM
	Secret     []byte            `json:"secret"`
	Gossip     []byte            `json:"gossip"`
	Keyring    Keyring           `json:"keyring,omitzero"`
	Former     []string          `json:"former,omitempty"` // see Identity.Former
	Visitor    *Visitor          `json:"visitor,omitempty"`
}

// Local describes this node when it bootstraps or joins a cluster.
type Local struct {
	Dir     Dir
	Node    gallery.Node // without its id
	Hosts   []string
	Version string
	Witness bool
	Log     *slog.Logger
	Dial    func(ctx context.Context, addr string) (net.Conn, error) // connects to the cluster; nil uses the system's network
}

// transport connects to nodes when only the hash of their CA is known.
func (l Local) transport(ca digest.Digest) *http.Transport {
	t := httpclient.Pooled(httpclient.Options{TLS: membership.Trust(ca, time.Now)})
	if l.Dial != nil {
		t.DialContext = func(ctx context.Context, _, addr string) (net.Conn, error) { return l.Dial(ctx, addr) }
	}
	return t
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails since Go 1.24
	return b
}

// Found creates the identity of a new cluster's first node. The cluster exists once ClusterInit is committed.
func Found(l Local) (Identity, error) {
	id := Identity{
		Node:       gallery.NodeID(NewID()),
		Cluster:    gallery.ClusterID(NewID()),
		Generation: 1,
		Region:     l.Node.Region,
		Secret:     random(pki.SecretSize),
		Gossip:     random(gossipKeySize),
		Bootstrap:  true,
	}

	ca, err := pki.NewCA(string(id.Cluster), time.Now())
	if err != nil {
		return id, err
	}
	key, csr, err := pki.NewKey()
	if err != nil {
		return id, err
	}
	cert, err := ca.Issue(csr, pki.Node{Cluster: string(id.Cluster), ID: string(id.Node)}, l.Hosts, time.Now())
	if err != nil {
		return id, err
	}

	sealed, err := ca.Seal(id.Secret)
	if err != nil {
		return id, err
	}
	if err := l.Dir.SaveKeys(cert, key, ca.CertPEM()); err != nil {
		return id, err
	}
	cluster := &gallery.Cluster{Generation: id.Generation, CACert: ca.CertPEM(), CAKey: sealed}
	if err := l.Dir.saveJSON(keyringFile, keyringOf(cluster)); err != nil {
		return id, err
	}
	if err := l.Dir.SaveSealed(sealed); err != nil {
		return id, err
	}
	return id, l.Dir.Save(id)
}

// Join tries the addresses in order until a node admits this one to its cluster.
func Join(ctx context.Context, l Local, token string, addrs []string) (Identity, error) {
	t, err := membership.Parse(token)
	if err != nil {
		return Identity{}, err
	}
	key, csr, err := pki.NewKey()
	if err != nil {
		return Identity{}, err
	}

	n := l.Node
	n.ID = gallery.NodeID(NewID())
	if l.Witness {
		n.Seat = gallery.SeatWitness // the token decides the role, but one without a vote is refused
	}
	body, err := json.Marshal(JoinRequest{
		Token:  t.ID,
		Secret: t.Secret[:],
		Node:   n,
		Hosts:  l.Hosts,
		CSR:    string(csr),
		Knows:  command.CurrentVersion,
	})
	if err != nil {
		return Identity{}, err
	}

	tr := l.transport(t.CA)
	defer tr.CloseIdleConnections()
	client := &http.Client{Transport: tr}
	for {
		var errs []error
		for _, a := range addrs {
			ans, err := ask(ctx, client, a, body)
			if err == nil {
				return l.keep(n, ans, key)
			}
			errs = append(errs, fmt.Errorf("join through %s: %w", a, err))
			if final(err) {
				return Identity{}, err
			}
		}

		err := errors.Join(errs...)
		l.Log.Warn("failed to join the cluster; retrying", "error", err)
		if backoff.Sleep(ctx, time.Second) != nil {
			return Identity{}, err
		}
	}
}

// final reports whether a retry cannot help.
func final(err error) bool {
	for _, kind := range []error{gallery.ErrUnauthenticated, gallery.ErrInvalid, gallery.ErrConflict, gallery.ErrNotFound,
		gallery.ErrForbidden, gallery.ErrNotAllowed, membership.ErrUntrusted} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return false
}

func ask(ctx context.Context, client *http.Client, addr string, body []byte) (JoinResponse, error) {
	var out JoinResponse
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+addr+"/v1/join", bytes.NewReader(body))
	if err != nil {
		return out, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := httpclient.Stall{Timeout: time.Minute}.Do(client, req)
	if err != nil {
		return out, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return out, err
	}
	if resp.StatusCode != http.StatusOK {
		var e v1.ErrorBody
		if json.Unmarshal(b, &e) == nil && e.Error.Code != "" {
			return out, v1.ToGallery(e.Error)
		}
		return out, fmt.Errorf("unexpected response %s", resp.Status)
	}
	return out, json.Unmarshal(b, &out)
}

func (l Local) keep(n gallery.Node, a JoinResponse, key []byte) (Identity, error) {
	id := Identity{
		Node:       n.ID,
		Cluster:    a.Cluster,
		Generation: a.Generation,
		Region:     n.Region,
		Secret:     a.Secret,
		Gossip:     a.Gossip,
		Former:     a.Former,
		Visitor:    a.Visitor,
	}
	if err := l.Dir.saveJSON(keyringFile, a.Keyring); err != nil {
		return id, err
	}
	if err := l.Dir.SaveKeys([]byte(a.Cert), key, []byte(a.CA)); err != nil {
		return id, err
	}
	return id, l.Dir.Save(id)
}

// JoinHandler admits new nodes. It runs on the leader.
type JoinHandler struct {
	Identity Identity
	State    raftclient.State
	Writer   raftclient.Writer
	Tokens   JoinTokens
	Log      *slog.Logger
}

// JoinTokens decides whether a join token is still valid. *service.Cluster implements it.
type JoinTokens interface {
	CheckJoinToken(context.Context, *state.View, *gallery.JoinToken) error
}

// ServeHTTP serves POST /v1/join. A caller with a valid token receives the cluster's secrets.
func (d *JoinHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var in JoinRequest
	err := respond.Decode(w, r, &in)
	var out JoinResponse
	if err == nil {
		out, err = d.join(r, in)
	}
	if err != nil {
		respond.Error(d.Log, w, r, err)
		return
	}
	respond.JSON(w, http.StatusOK, out)
}

// id derives the idempotency key from the whole request, so that only a caller with the token's secret can repeat it. A
// key that the client chooses would prove nothing.
func (in JoinRequest) id() string {
	h := sha256.New()
	for _, part := range [][]byte{[]byte(in.Token), in.Secret, []byte(in.Node.ID), []byte(in.CSR)} {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(part))))
		h.Write(part)
	}
	return "join-" + hex.EncodeToString(h.Sum(nil)[:16])
}

func (d *JoinHandler) join(r *http.Request, in JoinRequest) (_ JoinResponse, err error) {
	request := in.id()
	if in.Node.Seat, err = d.admit(r.Context(), in, request); err != nil {
		return JoinResponse{}, err
	}
	if v := raftclient.ClusterVersion(d.State); in.Knows < v { // the node would stop at the first entry that it does not understand
		return JoinResponse{}, &gallery.Error{
			Kind: gallery.ErrNotAllowed,
			Op:   "join",
			Message: fmt.Sprintf("the cluster has version %d, but this release of Loggia "+
				"supports only %d: install the same release as the other nodes", v, in.Knows),
		}
	}

	ca, err := keyringOf(d.State.View().Cluster()).authority(d.Identity.Secret)
	if err != nil {
		return JoinResponse{}, err
	}
	cert, err := ca.Issue([]byte(in.CSR), pki.Node{Cluster: string(d.Identity.Cluster), ID: string(in.Node.ID)}, in.Hosts, time.Now())
	if err != nil {
		return JoinResponse{}, &gallery.Error{Kind: gallery.ErrInvalid, Field: "csr", Err: err}
	}

	h := command.Header{RequestID: request, Principal: "join token " + in.Token, Time: time.Now()}
	join := &command.NodeJoin{Node: in.Node, Token: gallery.TokenID(in.Token), Hash: digest.Of(in.Secret)}
	res, err := d.Writer.Propose(r.Context(), h, join)
	if err == nil {
		err = res.Failure()
	}
	if err != nil {
		return JoinResponse{}, err
	}

	d.Log.Info("node joined", "node", in.Node.ID, "region", in.Node.Region, "seat", in.Node.Seat)
	return JoinResponse{
		Cluster:    d.Identity.Cluster,
		Generation: d.Identity.Generation,
		Cert:       string(cert),
		CA:         string(ca.CertPEM()),
		Secret:     d.Identity.Secret,
		Gossip:     d.Identity.Gossip,
		Keyring:    keyringOf(d.State.View().Cluster()),
		Former:     d.Identity.Former,
		Visitor:    d.Identity.Visitor,
	}, nil
}

// admit checks a join token and returns the Raft role that it grants. Nothing is proposed or signed unless admit
// succeeds, and the state machine checks the token again. A wrong secret and an unknown token give the same error.
func (d *JoinHandler) admit(ctx context.Context, in JoinRequest, request string) (gallery.Seat, error) {
	v := d.State.View()
	if v.Request(request) != nil && v.Node(in.Node.ID) != nil { // a member retries because the response was lost
		return gallery.SeatStandby, nil
	}
	if t := v.JoinToken(gallery.TokenID(in.Token)); t != nil && t.Hash == digest.Of(in.Secret) {
		return t.Seat, cmp.Or(d.Tokens.CheckJoinToken(ctx, v, t), checkWitnessVotes(in.Node, t))
	}
	return "", &gallery.Error{
		Kind:    gallery.ErrUnauthenticated,
		Op:      "join",
		Message: "the join token is invalid, already used or expired, or was revoked; create one with loggia members join-token",
	}
}

func checkWitnessVotes(n gallery.Node, t *gallery.JoinToken) error {
	if !n.IsWitness() || t.Seat.Votes() {
		return nil
	}
	return &gallery.Error{
		Kind: gallery.ErrNotAllowed,
		Op:   "join",
		Message: "a witness must vote, but the join token is for a non-voter; set cluster.token to one from: " +
			"loggia members join-token --seat witness --region " + string(t.Region),
	}
}
