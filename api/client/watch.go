package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
)

const (
	firstEventTimeout = 5 * time.Second  // a node sends its first event at once
	nextEventTimeout  = 45 * time.Second // and then one at least every 40 s
	pollPeriod        = time.Minute      // how long Watch polls before it tries the stream again
	pollTimeout       = 30 * time.Second
	pollInterval      = time.Second
	pollAllInterval   = 5 * time.Second // the status of all versions is large
	maxWatchOutage    = time.Minute
)

// Watch is like Events, but survives failures. When the stream breaks or stays silent, as behind a buffering proxy, it
// polls the status and derives the same events. It ends when ctx ends, fn fails, the request is refused, or no node has
// responded for a minute. After an interruption, fn may get the same status again.
func (c *Client) Watch(ctx context.Context, version string, fn func(v1.Event) error) error {
	if fn == nil {
		fn = func(v1.Event) error { return nil }
	}
	w := &watcher{c: c, version: version, fn: fn, heard: time.Now(), shown: map[string]bool{}}
	for {
		err := w.stream(ctx)
		if w.failed != nil || ctx.Err() != nil {
			return cmp.Or(w.failed, ctx.Err())
		}
		if errors.Is(err, gallery.ErrUnauthenticated) || errors.Is(err, gallery.ErrForbidden) || errors.Is(err, gallery.ErrInvalid) ||
			Misconfigured(err) {
			return err
		}
		if err := backoff.Sleep(ctx, RetryAfter(err)); err != nil {
			return err
		}
		if err := w.pollForAWhile(ctx); err != nil {
			return err
		}
	}
}

type watcher struct {
	c       *Client
	version string // GALLERY/IMAGE/VERSION, or "" for all
	fn      func(v1.Event) error

	failed error           // fn's error
	heard  time.Time       // when a node last responded
	shown  map[string]bool // keys of the versions that fn knows
	polled map[string]bool // the statuses of the previous poll, as JSON
	stale  bool            // the last hello event reported stale state
}

func (w *watcher) emit(e v1.Event) error {
	switch w.heard = time.Now(); e.Type {
	case "hello":
		w.stale = e.StateAge > 0
	case "deleted":
		delete(w.shown, e.Key)
	case "version":
		w.shown[e.Key] = true
		if w.version != "" {
			w.version = e.Key // "latest" and channels are resolved once
		}
	}
	w.failed = w.fn(e)
	return w.failed
}

func (w *watcher) stream(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(firstEventTimeout, cancel)
	defer silence.Stop()
	return w.c.Events(ctx, w.version, func(e v1.Event) error {
		silence.Stop()
		defer silence.Reset(nextEventTimeout)
		return w.emit(e)
	})
}

func (w *watcher) pollForAWhile(ctx context.Context) error {
	interval := pollInterval
	if w.version == "" {
		interval = pollAllInterval
	}
	w.polled = nil
	w.heard = time.Now()
	for began := time.Now(); ; {
		err := w.poll(ctx)
		switch {
		case w.failed != nil || ctx.Err() != nil:
			return cmp.Or(w.failed, ctx.Err())
		case err == nil && time.Since(began) >= pollPeriod:
			return nil
		case err == nil:
		case !transient(err) || time.Since(w.heard) >= maxWatchOutage:
			return err
		default:
			w.c.Next()
		}
		if err := backoff.Sleep(ctx, max(interval, RetryAfter(err))); err != nil {
			return err
		}
	}
}

// transient reports whether a read may succeed later. An error without a kind comes from a broken response.
func transient(err error) bool {
	return !errors.Is(err, ErrRejected) && !Misconfigured(err) && (retryable(err) || gallery.KindOf(err) == gallery.ErrInternal)
}

// poll emits what has changed since the previous poll.
func (w *watcher) poll(ctx context.Context) error {
	status, err := w.status(ctx)
	if err != nil {
		return err
	}
	w.heard = time.Now()

	var events []v1.Event
	if w.polled == nil || w.stale != (status.StateAge > 0) {
		events = append(events, v1.Event{Type: "hello", StateAge: status.StateAge})
	}

	polled := map[string]bool{}
	present := map[string]bool{}
	for _, v := range status.Versions {
		encoded, err := json.Marshal(v)
		if err != nil {
			return err
		}
		key := v.Gallery + "/" + v.Image + "/" + v.Name
		polled[string(encoded)] = true
		present[key] = true
		if !w.polled[string(encoded)] {
			events = append(events, v1.Event{Type: "version", Key: key, Version: &v})
		}
	}
	for key := range w.shown {
		if !present[key] {
			events = append(events, v1.Event{Type: "deleted", Key: key})
		}
	}

	w.polled = polled
	for _, e := range events {
		if err := w.emit(e); err != nil {
			return err
		}
	}
	return nil
}

// status returns the watched versions and the age of the node's state.
func (w *watcher) status(ctx context.Context) (v1.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	if w.version == "" {
		return w.c.QueryStatus(ctx, v1.StatusQuery{})
	}
	name := strings.Split(w.version, "/")
	if len(name) != 3 {
		return v1.Status{}, &gallery.Error{Kind: gallery.ErrInvalid, Message: fmt.Sprintf("%q must be gallery/image/version", w.version)}
	}
	v, err := w.c.VersionStatus(ctx, name[0], name[1], name[2])
	if errors.Is(err, gallery.ErrNotFound) && len(w.shown) > 0 {
		return v1.Status{}, nil
	}
	age := v.StateAge
	v.StateAge = 0
	return v1.Status{StateAge: age, Versions: []v1.VersionStatus{v}}, err
}

// maxEvent bounds one event, in bytes.
const maxEvent = 4 << 20

// Events calls fn for each event until ctx ends, fn fails, or the stream breaks. It always returns an error, which is
// io.ErrUnexpectedEOF if the node has ended the stream. An empty version selects all versions.
func (c *Client) Events(ctx context.Context, version string, fn func(v1.Event) error) error {
	if fn == nil {
		fn = func(v1.Event) error { return nil }
	}
	q := url.Values{}
	if version != "" {
		q.Set("version", version)
	}
	resp, err := c.open(ctx, call{
		method: get,
		path:   "/v1/events",
		query:  q,
		header: map[string]string{"Accept": "text/event-stream"},
		stream: "text/event-stream",
		held:   nextEventTimeout,
	})
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	s := bufio.NewScanner(resp.Body)
	s.Buffer(make([]byte, 64<<10), maxEvent)
	for s.Scan() {
		data, ok := bytes.CutPrefix(s.Bytes(), []byte("data: "))
		if !ok {
			continue
		}
		var e v1.Event
		if err := json.Unmarshal(data, &e); err != nil {
			return fmt.Errorf("event: %w", err)
		}
		if err := fn(e); err != nil {
			return err
		}
	}

	if err := errors.Join(s.Err(), ctx.Err()); err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}
