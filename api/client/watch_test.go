package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

// stalledStream passes on the start of an event stream, and holds back the rest.
type stalledStream struct {
	http.RoundTripper
	start string
}

func (s stalledStream) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path != "/v1/events" {
		return s.RoundTripper.RoundTrip(r)
	}
	rest, held := io.Pipe()
	context.AfterFunc(r.Context(), func() { held.CloseWithError(context.Canceled) })
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(io.MultiReader(strings.NewReader(s.start), rest))}, nil
}

func TestWatchPollsWithoutAStream(t *testing.T) {
	for _, start := range []string{"refused", "", "data: {\"type\":\"hello\"}\n\n"} {
		for _, version := range []string{"g/i/latest", ""} {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				c := clientFor(t, func(w http.ResponseWriter, r *http.Request) {
					all := []v1.VersionStatus{{Gallery: "g", Image: "i", Name: "1.0.0", State: "InProgress"}}
					if time.Since(began) > 100*time.Second {
						all = nil
					} else if time.Since(began) > 55*time.Second {
						all[0].State = "Completed"
					}
					switch {
					case r.URL.Path == "/v1/events":
						failingProxy(http.StatusForbidden)(w, r)
					case version == "":
						respond.JSON(w, http.StatusOK, v1.Status{Versions: all})
					case all == nil:
						failingNode(gallery.ErrNotFound)(w, r)
					default:
						respond.JSON(w, http.StatusOK, all[0])
					}
				})
				if start != "refused" {
					c.http.Transport = stalledStream{c.http.Transport, start}
				}
				var got []string
				err := c.Watch(t.Context(), version, func(e v1.Event) error {
					if e.Type == "deleted" {
						return fmt.Errorf("%s was deleted", e.Key)
					}
					if e.Version != nil && (got == nil || got[len(got)-1] != e.Version.State) {
						got = append(got, e.Version.State)
					}
					return nil
				})
				if all := fmt.Sprint(got, err); all != "[InProgress Completed] g/i/1.0.0 was deleted" {
					t.Errorf("stream %q, version %q: %s", start, version, all)
				}
			})
		}
	}
}

func TestWatchGivesUp(t *testing.T) {
	for _, tc := range []struct {
		node  http.HandlerFunc
		want  error
		after time.Duration
	}{
		{nil, gallery.ErrUnavailable, maxWatchOutage},
		{failingProxy(http.StatusForbidden), ErrRejected, 0},
		{failingNode(gallery.ErrNotFound), gallery.ErrNotFound, 0},
		{failingNode(gallery.ErrForbidden), gallery.ErrForbidden, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := clientFor(t, tc.node).Watch(t.Context(), "g/i/1.0.0", nil)
			if took := time.Since(began); !errors.Is(err, tc.want) || took != tc.after {
				t.Errorf("%v after %s, want %v after %s", err, took, tc.want, tc.after)
			}
		})
	}
}
