package console

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/steady"
)

const (
	linkLifetime      = 10 * time.Minute
	maxLinksPerCaller = 16 // one more replaces the oldest
	maxLinks          = 1024
)

type link struct {
	code          digest.Digest
	caller, token string
	expires       time.Time
}

// linkStore holds the unused login links of this node in memory, oldest first.
type linkStore struct {
	clock steady.Source
	mu    sync.Mutex
	links []link
}

func (s *linkStore) add(caller, token string) (code string, expires time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Now()
	s.links = slices.DeleteFunc(s.links, func(l link) bool { return !now.Before(l.expires) })
	var own []int
	for i, l := range s.links {
		if l.caller == caller {
			own = append(own, i)
		}
	}
	if len(own) >= maxLinksPerCaller {
		s.links = slices.Delete(s.links, own[0], own[0]+1)
	}
	if len(s.links) >= maxLinks {
		return "", now, &gallery.Error{Kind: gallery.ErrLimit,
			Message: fmt.Sprintf("this node has %d unused login links; log in with a token or try again later", maxLinks)}
	}
	code, expires = rand.Text(), now.Add(linkLifetime)
	s.links = append(s.links, link{digest.Of([]byte(code)), caller, token, expires})
	return code, expires, nil
}

func (s *linkStore) take(code string) (token string, ok bool) {
	hash := digest.Of([]byte(code))
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.links, func(l link) bool { return l.code == hash && s.clock.Now().Before(l.expires) })
	if i < 0 {
		return "", false
	}
	token = s.links[i].token
	s.links = slices.Delete(s.links, i, i+1)
	return token, true
}

// createLink needs a bearer token, so that a session cannot extend itself.
func (h *handler) createLink(_ http.ResponseWriter, r *http.Request) (any, error) {
	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	caller, err := h.o.Verifier.Verify(r.Context(), token)
	if err != nil {
		return nil, err
	}
	code, expires, err := h.links.add(caller.Actor(), token)
	// The code is in the fragment, which reaches neither proxy logs nor link previews.
	return v1.ConsoleLink{URL: fmt.Sprintf("%s%s#login=%s.%s", h.router.Base(r), root, h.o.Node, code), Expires: expires}, err
}

func (h *handler) redeemLink(w http.ResponseWriter, r *http.Request) (any, error) {
	invalid := unauthenticated("this login link was already used or has expired; run loggia ui for a new one")
	if node := gallery.NodeID(r.PathValue("node")); node != h.o.Node { // a load balancer chose another node
		if !gallery.ValidID(string(node)) || h.router.RelayToNode(w, r, node) != nil {
			return nil, invalid
		}
		return nil, nil
	}
	var in struct{ Code string }
	if err := respond.Decode(w, r, &in); err != nil {
		return nil, err
	}
	token, ok := h.links.take(in.Code)
	if !ok {
		return nil, invalid
	}
	return struct{}{}, h.startSession(w, r, token)
}
