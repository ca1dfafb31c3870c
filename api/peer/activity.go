package peer

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"loggia/gallery"
)

const activityPath = "/activity/"

// ActivityHandler serves the segment files of the activity log, by their last sequence number, in front of next.
// read must refuse requests that do not come from a member.
func ActivityHandler(read func(r *http.Request, last uint64) ([]byte, error), next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		last, err := strconv.ParseUint(strings.TrimPrefix(r.URL.Path, activityPath), 10, 64)
		if err != nil {
			next.ServeHTTP(w, r)
		} else if data, err := read(r, last); err != nil {
			http.NotFound(w, r)
		} else {
			_, _ = w.Write(data) // the receiver verifies what it got
		}
	})
}

// ActivitySegment returns up to limit bytes of a node's segment file.
func (c *Client) ActivitySegment(ctx context.Context, node gallery.NodeID, last uint64, limit int) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s%s%d", node, activityPath, last), nil)
	if err != nil {
		return nil, err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("node %s: activity segment %d: %s", node, last, response.Status)
	}
	return io.ReadAll(io.LimitReader(response.Body, int64(limit)))
}
