package client

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"loggia/internal/httpclient"
)

const maxRetryAfter = time.Minute

// history is the state that the attempts of one retried call share.
type history struct {
	lost   bool                  // a write may have taken effect, whatever later attempts get
	pauses map[string]pauseError // by URL.Host; zero for an address that has asked for no pause
}

// note records the result of a request to an address.
func (h *history) note(host string, err error) {
	if h.pauses == nil {
		h.pauses = map[string]pauseError{}
	}
	h.pauses[host], _ = errors.AsType[pauseError](err)
}

// paused returns the last error of an address until its Retry-After has passed, and otherwise nil.
func (h *history) paused(host string) error {
	if pause := h.pauses[host]; time.Now().Before(pause.until) {
		return pause
	}
	return nil
}

// wait returns how long it takes until one of the addresses may be tried again.
func (h *history) wait() time.Duration {
	wait := maxRetryAfter
	for _, pause := range h.pauses {
		wait = min(wait, max(time.Until(pause.until), 0))
	}
	return wait
}

// pauseError is a 429 or 503 response with Retry-After.
type pauseError struct {
	error
	until time.Time
	wait  time.Duration // with jitter, which keeps rejected clients from returning together
}

func (e pauseError) Unwrap() error { return e.error }

// overloadError is the part of a pauseError that marks a 429. Unlike a 503, that shows that the node works.
type overloadError struct {
	error
	wait time.Duration
}

func (e overloadError) Unwrap() error { return e.error }

// withRetryAfter adds a response's Retry-After to its error.
func withRetryAfter(resp *http.Response, err error) error {
	asked, ok := httpclient.RetryAfter(resp.Header.Get("Retry-After"), maxRetryAfter)
	if !ok || resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode != http.StatusServiceUnavailable {
		return err
	}
	asked = max(asked, time.Second)
	if asked > noticeDelay {
		err = fmt.Errorf("%w; the server asks to wait at least %v", err, asked.Round(time.Second))
	}
	wait := asked + rand.N(asked/2)
	if resp.StatusCode == http.StatusTooManyRequests {
		err = overloadError{err, wait}
	}
	return pauseError{err, time.Now().Add(asked), wait}
}

// RetryAfter returns how long a 429 or 503 response has asked the caller to wait, with jitter. It is 0 for other errors.
func RetryAfter(err error) time.Duration {
	pause, _ := errors.AsType[pauseError](err)
	return pause.wait
}
