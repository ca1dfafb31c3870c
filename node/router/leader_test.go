package router

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"loggia/api/authn"
	"loggia/api/peer"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// last is a leader that gets one request and has no successor.
type last struct {
	Leadership
	replaced chan struct{} // closed when it loses leadership
	asked    bool
}

func (*last) IsLeader() bool { return false }

func (l *last) WaitLeader(context.Context) (gallery.NodeID, error) {
	if l.asked {
		return "", &gallery.Error{Kind: gallery.ErrNoLeader, Message: "no leader is known"}
	}
	l.asked = true
	return "leader", nil
}

func (l *last) While(ctx context.Context, _ gallery.NodeID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-l.replaced:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// The error of a forwarded write says that nothing was changed only if that is certain.
func TestOutcomeOfAForwardedWrite(t *testing.T) {
	for name, tc := range map[string]struct {
		answers func(w http.ResponseWriter) // nil: it cannot be reached
		want    gallery.Kind
	}{
		"unreached":        {nil, gallery.ErrNoLeader},
		"it leads no more": {said(gallery.ErrNoLeader), gallery.ErrNoLeader},
		"it does not know": {said(gallery.ErrUnknownOutcome), gallery.ErrUnknownOutcome},
		"the line is cut":  {func(http.ResponseWriter) { panic(http.ErrAbortHandler) }, gallery.ErrUnknownOutcome},
		"in azure's words": {func(w http.ResponseWriter) {
			http.Error(w, `{"error":{"code":"ServiceUnavailable","message":"no store"}}`, http.StatusServiceUnavailable)
		}, gallery.ErrUnknownOutcome},
		"it is replaced":    {nil, gallery.ErrUnknownOutcome},
		"words that are no": {func(w http.ResponseWriter) { w.WriteHeader(http.StatusServiceUnavailable) }, gallery.ErrUnknownOutcome},
	} {
		t.Run(name, func(t *testing.T) {
			l := &last{replaced: make(chan struct{})}
			end := make(chan struct{})
			leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if tc.answers == nil {
					close(l.replaced)
					<-end
					return
				}
				tc.answers(w)
			}))
			defer leader.Close()
			defer close(end)
			peers := peer.NewClient(func(ctx context.Context, _ gallery.NodeID) (net.Conn, error) {
				if name == "unreached" {
					return nil, errors.New("no way")
				}
				return (&net.Dialer{}).DialContext(ctx, "tcp", leader.Listener.Addr().String())
			})
			defer peers.Close()
			h := newHandler(&fakeAccess{}, l, peers, true)
			r := httptest.NewRequest(http.MethodPut, "/v1/galleries/g", strings.NewReader("{}"))
			r.Header.Set("Authorization", "Bearer operator")
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			var got v1.ErrorBody
			if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != http.StatusServiceUnavailable || got.Error.Code != string(tc.want) {
				t.Errorf("%d %s, want 503 with %s", w.Code, w.Body, tc.want)
			}
			if changed := !strings.Contains(got.Error.Message, "nothing was changed"); changed != (tc.want == gallery.ErrUnknownOutcome) {
				t.Errorf("it says %q", got.Error.Message)
			}
			if name == "in azure's words" && !strings.Contains(got.Error.Message, "no store") {
				t.Errorf("%q omits the leader's reason", got.Error.Message)
			}
		})
	}
}

// said responds with a leader's error.
func said(k gallery.Kind) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		status, e := v1.FromError(k)
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(v1.ErrorBody{Error: e})
	}
}

// elected is a follower that becomes the leader after it has forwarded a write.
type elected struct {
	leads
	asked bool
}

func (*elected) IsLeader() bool { return false }

func (e *elected) WaitLeader(context.Context) (gallery.NodeID, error) {
	if e.asked {
		return "self", nil
	}
	e.asked = true
	return "leader", nil
}

func (*elected) While(ctx context.Context, _ gallery.NodeID) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}

// A write that the old leader may have committed must keep its idempotency key, and its outcome stays unknown.
func TestAForwarderThatIsElectedRepeatsTheSameWrite(t *testing.T) {
	sent := make(chan string, 1)
	leader := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		sent <- r.Header.Get(v1.RequestIDHeader)
		panic(http.ErrAbortHandler)
	}))
	defer leader.Close()
	peers := peer.NewClient(func(ctx context.Context, _ gallery.NodeID) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", leader.Listener.Addr().String())
	})
	defer peers.Close()
	rt := &Router{o: Options{Self: "self", Leader: &elected{}, Peers: peers}}
	var key string
	var refused error
	handler := rt.caller(rt.OnLeader(func(_ http.ResponseWriter, _ *http.Request, err error) { refused = err },
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			key = resource.CallerOf(r.Context()).RequestID
			said(gallery.ErrNoLeader)(w)
		})))
	who := authn.Principal{Name: "admin"}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequestWithContext(authn.With(t.Context(), who), http.MethodPut, "/v1/galleries/g", nil))
	if want := who.Actor() + "/" + <-sent; key != want {
		t.Errorf("repeated with the key %q, want %q", key, want)
	}
	if !errors.Is(refused, gallery.ErrUnknownOutcome) || w.Body.Len() > 0 {
		t.Errorf("refused with %v and %q, want an unknown outcome", refused, w.Body)
	}
}
