package upload

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/semaphore"

	"loggia/api/respond"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/admission"
)

// sessionLimits apply to the open uploads of one node. After MaxWait the client tries another node. An evicted upload
// resumes from its durable data.
var sessionLimits = admission.Options{
	Capacity:     MaxSessions,
	Headroom:     true,
	MaxWait:      20 * time.Second,
	StallTimeout: time.Minute,
}

var errFull = fmt.Errorf("this node is at its limit of %d open uploads, which tenants share; try again later", MaxSessions)

// await returns the upload's session, and waits for a slot if it has none. A caller's uploads are admitted in creation
// order, so they keep their position across retries.
func (u *Uploads) await(ctx context.Context, id gallery.UploadID, created time.Time) (*session, error) {
	if s := u.enter(id); s != nil {
		return s, nil
	}
	s := &session{lock: semaphore.NewWeighted(1), users: 1}
	s.client.Evict = func() { u.closing.Go(func() { u.drop(id, s) }) }
	slot, err := u.slots.Acquire(ctx, admission.Request{Owner: respond.OwnerOf(ctx), Since: created, Client: &s.client})
	if err != nil {
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Op: "upload", Field: v1.TargetUploads, Err: errFull}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		slot.Release()
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Op: "upload", Message: "the node is stopping"}
	}
	if other := u.enterLocked(id); other != nil { // another request for this upload was admitted first
		slot.Release()
		return other, nil
	}
	s.slot = slot
	s.used = u.o.Clock.Now()
	u.sessions[id] = s
	return s, nil
}

// enter returns the upload's session or nil. The caller must leave it.
func (u *Uploads) enter(id gallery.UploadID) *session {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.enterLocked(id)
}

func (u *Uploads) enterLocked(id gallery.UploadID) *session {
	s := u.sessions[id]
	if s != nil {
		s.users++
		s.client.MarkActive()
	}
	return s
}

func (u *Uploads) leave(s *session) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s.users--
	if s.users == 0 {
		s.client.MarkIdle(s.used)
	}
}

// worked records progress. Requests that only query an upload do not keep it open.
func (u *Uploads) worked(s *session) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s.used = u.o.Clock.Now()
}

// removeLocked removes a session and frees its slot.
func (u *Uploads) removeLocked(id gallery.UploadID) {
	if s := u.sessions[id]; s != nil {
		delete(u.sessions, id)
		s.slot.Release()
	}
}
