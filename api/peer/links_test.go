package peer

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/gallery"
)

type observations chan string

func (o observations) Succeeded(gallery.NodeID, time.Duration)      { o <- "up" }
func (o observations) FailedSince(gallery.NodeID, time.Time, error) { o <- "down" }
func (o observations) Suspect(gallery.NodeID)                       { o <- "suspect" }

func TestRequestsFeedTheObserver(t *testing.T) {
	const ok = "HTTP/1.0 200 OK\r\n\r\n"
	for name, c := range map[string]struct{ response, want string }{ // | is a pause of 2 seconds
		"an earlier release": {ok + `{"n":1}`, "up"},
		"an error response":  {"HTTP/1.0 503 Busy\r\n\r\n", "up"},
		"a slow handler":     {"||" + ok + "{}", "suspect up"},
		"a slow stream":      {ok + "|{|}", "up up up"},
		"a broken stream":    {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{|", "up"},
		"a lost connection":  {"|", "suspect"},
		"no connection":      {"", "down suspect"},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := NewClient(func(context.Context, gallery.NodeID) (net.Conn, error) {
				if c.response == "" {
					return nil, errors.New("refused")
				}
				near, far := net.Pipe()
				go func() {
					defer far.Close()
					_, _ = http.ReadRequest(bufio.NewReader(far))
					for i, part := range strings.Split(c.response, "|") {
						<-time.After(time.Duration(min(i, 1)) * 2 * time.Second)
						_, _ = io.WriteString(far, part)
					}
				}()
				return near, nil
			})
			defer client.Close()
			seen := make(observations, 10)
			client.Observe(seen)
			_, _, _ = client.Ping(t.Context(), member)
			var got []string
			for len(seen) > 0 {
				got = append(got, <-seen)
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s: got %v, want %s", name, got, c.want)
			}
		})
	}
}
