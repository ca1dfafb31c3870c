package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/authn"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/digest"
	"loggia/internal/longpoll"
	"loggia/internal/steady"
	"loggia/node/controller/controllertest"
)

// cluster is three nodes of region a on one state machine, in virtual time.
type cluster struct {
	*controllertest.Cluster
	nodes []*testNode

	mu       sync.Mutex
	leader   *testNode
	stepDown func()
}

type testNode struct {
	*Fleet
	cluster           *cluster
	stop              func()
	partitioned       atomic.Bool
	views             atomic.Int64 // reads of the state
	confirms, lookups atomic.Int64
	image             v1.Image // of offers
}

func withCluster(t *testing.T, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{Cluster: controllertest.NewCluster(t, time.Now, 1, command.CurrentVersion), stepDown: func() {}}
		for i := range 3 {
			time.Sleep(time.Hour) // so that the nodes' clocks differ
			c.nodes = append(c.nodes, c.newNode(controllertest.Node(i)))
		}
		c.elect(0)
		defer func() {
			for _, n := range c.nodes {
				n.stop()
			}
			c.stepDown()
		}()
		test(t, c)
	})
}

func (c *cluster) newNode(id gallery.NodeID) *testNode {
	n := &testNode{cluster: c}
	n.Fleet = New(Options{Self: id, Region: "a", State: n, Reporter: c, Raft: n, Peers: n, Clock: steady.System{},
		Reads: n, Intake: admission.NewIntake(1), Connections: longpoll.NewPool(nil, nil, nil),
		CutOff: func() bool { return false }, Log: slog.New(slog.DiscardHandler)})
	n.stop = c.Start(n.Run)
	return n
}

func (n *testNode) View() *state.View { n.views.Add(1); return n.cluster.View() }

func (n *testNode) Watched() (*state.View, *state.Watch) { return n.View().Watched() }

func (n *testNode) Confirm(context.Context) bool { n.confirms.Add(1); return !n.partitioned.Load() }

func (n *testNode) ServeSync(w http.ResponseWriter, r *http.Request) { n.SyncHandler(n)(w, r) }

// Offer knows each version by its number, and nothing by another name.
func (n *testNode) Offer(_ context.Context, _, _, selector string, _ gallery.RegionName) (v1.Offer, error) {
	n.lookups.Add(1)
	if _, err := gallery.ParseVersion(selector); err != nil {
		return v1.Offer{}, gallery.ErrNotFound
	}
	return v1.Offer{Version: v1.Version{Name: selector}, Image: n.image}, nil
}

func (*testNode) Stalled() error { return nil }

func (n *testNode) Leader() (gallery.NodeID, bool) {
	if leader := n.cluster.currentLeader(); leader != nil && !n.partitioned.Load() {
		return leader.o.Self, true
	}
	return "", false
}

func (n *testNode) HostContacts(_ context.Context, _ gallery.NodeID, in, out any) error {
	var request Request
	n.cluster.Must(recode(in, &request))
	response, err := n.cluster.currentLeader().Receive(request)
	n.cluster.Must(recode(response, out))
	return err
}

func recode(from, to any) error {
	encoded, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(encoded, to)
}

func (c *cluster) currentLeader() *testNode {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leader
}

func (c *cluster) elect(node int) {
	c.stepDown()
	c.mu.Lock()
	c.leader = c.nodes[node]
	c.mu.Unlock()
	c.stepDown = c.Start(c.nodes[node].Lead)
	synctest.Wait()
}

// elapse advances the virtual time.
func (*cluster) elapse(d time.Duration) { time.Sleep(d) }

// publish creates version 0.0.n of g/i in region a.
func (c *cluster) publish(n int) gallery.VersionRef {
	c.AddDisk(n)
	version := controllertest.Version(n, "a")
	c.Do(&command.VersionPut{Version: version})
	return version.Ref
}

// entriesDuring counts the Raft entries that work causes, including those of the next 10 s.
func (c *cluster) entriesDuring(work func()) uint64 {
	before := c.Entries()
	work()
	time.Sleep(10 * time.Second)
	return c.Entries() - before
}

// agent is one process with a host's credential.
type agent struct {
	c          *cluster
	host       gallery.Host
	report     v1.AgentReport
	cursor     string
	wantOffers bool
}

func newCredential() gallery.HostCredential {
	id := uuid.NewString()
	return gallery.HostCredential{ID: gallery.TokenID(id), Hash: digest.Of([]byte(id))}
}

// addHost adds a host whose scope is g, and returns an agent that follows g/i/latest.
func (c *cluster) addHost(name string) *agent {
	host := gallery.Host{Ref: gallery.HostRef{Subscription: controllertest.Subscription, Name: name},
		ID: gallery.HostID(uuid.NewString()), Credential: newCredential(),
		Scope: []gallery.HostScope{{Gallery: "g", Created: c.View().Gallery(controllertest.Image.GalleryRef).Created}}}
	c.Do(&command.HostPut{Host: host})
	return (&agent{c: c, host: host}).restarted(name)
}

// restarted returns a new process on a machine.
func (a agent) restarted(machine string) *agent {
	a.report = v1.AgentReport{Machine: machine, Hostname: machine, Session: uuid.NewString(), Once: a.report.Once,
		Images: []v1.ImageReport{{Follow: "g/i/latest", Driver: "directory"}}}
	return &a
}

func (a *agent) install(version string) *agent {
	a.report.Sequence++
	a.report.Images = []v1.ImageReport{{Follow: "g/i/latest", Driver: "directory", Current: version,
		Versions: []v1.HeldVersion{{Version: version}}}}
	return a
}

type response struct {
	status int
	v1.AgentSyncResult
}

// send starts a request. The channel delivers its response.
func (a *agent) send(node int, body []byte) chan response {
	caller := authn.Principal{Host: a.host.ID, Token: a.host.Credential.ID}
	r := httptest.NewRequestWithContext(authn.With(context.Background(), caller), http.MethodPost, "/", bytes.NewReader(body))
	done := make(chan response, 1)
	go func() {
		w := httptest.NewRecorder()
		a.c.nodes[node].ServeSync(w, r)
		out := response{status: w.Code}
		if err := json.Unmarshal(w.Body.Bytes(), &out.AgentSyncResult); err != nil {
			a.c.T.Error(err)
		}
		done <- out
	}()
	synctest.Wait()
	return done
}

func (a *agent) poll(node, seconds int) chan response {
	body, err := json.Marshal(v1.AgentSync{Report: a.report, Cursor: a.cursor, WaitSeconds: seconds, WantOffers: a.wantOffers})
	a.c.Must(err)
	return a.send(node, body)
}

// sync reports without waiting, and keeps the cursor.
func (a *agent) sync(node int) response {
	a.c.T.Helper()
	out := <-a.poll(node, 0)
	if out.status != http.StatusOK {
		a.c.T.Fatalf("status %d", out.status)
	}
	a.cursor = out.Cursor
	return out
}

// run lets agents make contact every 40 s, each time with another node.
func run(period time.Duration, agents ...*agent) {
	for round, began := 0, time.Now(); time.Since(began) < period; round++ {
		for _, a := range agents {
			a.sync(round % 3)
			time.Sleep(40 * time.Second / time.Duration(len(agents)))
		}
	}
}

// status returns the stored status, once pending changes have had time to commit.
func (a *agent) status() gallery.HostStatus {
	time.Sleep(10 * time.Second)
	if status := a.c.View().HostStatus(a.host.Ref); status != nil {
		return *status
	}
	return gallery.HostStatus{}
}

func (a *agent) expect(online bool, current string) {
	a.c.T.Helper()
	if s := a.status(); s.Online != online || len(s.Images) != 1 || s.Images[0].Current != current {
		a.c.T.Fatalf("status %+v, want online %t with version %q", s, online, current)
	}
}
