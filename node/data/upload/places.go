package upload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/semaphore"

	"loggia/api/v1"
	"loggia/gallery"
)

// queueTime is how long an upload waits for a place at this node before its client is sent to look elsewhere, and placeEvery how often it looks whether one has become idle.
const (
	queueTime  = 20 * time.Second
	placeEvery = 5 * time.Second
)

// errFull: each open upload holds buffers.
var errFull = fmt.Errorf("this node is at its limit of %d open uploads; try again later", MaxSessions)

// await is claim that waits while the node is full. Who opened its upload first comes first, also where its client was sent away and has come back.
func (u *Uploads) await(ctx context.Context, id gallery.UploadID, opened time.Time) (*session, error) {
	over := time.After(queueTime)
	defer u.unqueue(id)
	for {
		u.mu.Lock()
		u.waiting[id] = opened // in each round: another call for the same upload may have ended
		freed := u.freed
		u.mu.Unlock()
		s, err := u.claim(id)
		if !errors.Is(err, errFull) {
			return s, err
		}
		select {
		case <-freed:
		case <-time.After(placeEvery):
		case <-over:
			return nil, err
		case <-ctx.Done():
			return nil, err
		}
	}
}

// unqueue ends an upload's wait. Where it got no place, those behind it move up.
func (u *Uploads) unqueue(id gallery.UploadID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.waiting, id)
	if u.sessions[id] == nil {
		u.freeLocked()
	}
}

// aheadLocked counts the uploads that are to have a place before this one, and have none yet: a waiting one's are those that were opened earlier. u.mu is held.
func (u *Uploads) aheadLocked(id gallery.UploadID) int {
	own, queued := u.waiting[id]
	n := 0
	for other, opened := range u.waiting {
		if other != id && u.sessions[other] == nil && (!queued || opened.Before(own) || opened.Equal(own) && other < id) {
			n++
		}
	}
	return n
}

// claim returns the upload's session, an empty one where there is none.
func (u *Uploads) claim(id gallery.UploadID) (*session, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s := u.sessions[id]
	if s == nil {
		if u.closed {
			return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Op: "upload", Message: "the node is stopping"}
		}
		for ahead := u.aheadLocked(id); len(u.sessions)+ahead >= MaxSessions; {
			if !u.yieldLocked() {
				return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Op: "upload", Field: v1.TargetUploads, Err: errFull}
			}
		}
		s = &session{used: u.o.Now(), turn: semaphore.NewWeighted(1)}
		u.sessions[id] = s
	}
	s.users++
	return s, nil
}

func (u *Uploads) leave(s *session) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s.users--
}

// worked notes that a client got on with its upload: who only asks about one does not keep it open.
func (u *Uploads) worked(s *session) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s.used = u.o.Now()
}

// yieldLocked has the session that has been idle for longest give its place to another upload, if it is idle for a minute: what is durable is gone on with when its client
// comes back. u.mu is held.
func (u *Uploads) yieldLocked() bool {
	var idlest gallery.UploadID
	for id, s := range u.sessions {
		if s.users == 0 && u.o.Now().Sub(s.used) >= time.Minute && (idlest == "" || s.used.Before(u.sessions[idlest].used)) {
			idlest = id
		}
	}
	if idlest == "" {
		return false
	}
	old := u.sessions[idlest]
	u.removeLocked(idlest)
	u.closing.Go(func() { u.shut(old) })
	return true
}

// removeLocked takes a session out of the uploads; u.mu is held.
func (u *Uploads) removeLocked(id gallery.UploadID) {
	delete(u.sessions, id)
	u.freeLocked()
}

// freeLocked wakes who waits for a place; u.mu is held.
func (u *Uploads) freeLocked() {
	close(u.freed)
	u.freed = make(chan struct{})
}
