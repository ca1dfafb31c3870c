package replication

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/internal/progress"
)

// targets turns "west=Completed east=Replicating" into a version and its status.
func targets(regions string) (v v1.Version, s v1.VersionStatus) {
	v = v1.Version{Gallery: "g", Image: "i", Name: "1.0.0", Location: "west"}
	for field := range strings.FieldsSeq(regions) {
		name, state, _ := strings.Cut(field, "=")
		v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: name})
		s.Regions = append(s.Regions, v1.RegionStatus{Region: name, State: state})
	}
	return v, s
}

// scriptedNode streams the statuses, and answers a strong read with the regions in committed.
func scriptedNode(t *testing.T, committed string, statuses []string) *client.Client {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/events" {
			v, _ := targets(committed)
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(v)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		for _, regions := range statuses {
			_, s := targets(regions)
			event, _ := json.Marshal(v1.Event{Type: "version", Key: "g/i/1.0.0", Version: &s})
			fmt.Fprintf(w, "data: %s\n\n", event)
		}
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	t.Cleanup(node.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	cl, err := client.New(client.Options{Addresses: []string{node.URL}, CACert: ca})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func TestWaitBesideAChangeOfRegions(t *testing.T) {
	const (
		copying = "west=Completed east=Replicating"
		removed = "west=Completed"
		done    = "west=Completed east=Completed"
		failed  = "west=Completed east=Failed"
		lost    = "no longer targets east"
	)
	named := []v1.TargetRegion{{Name: "west"}, {Name: "East"}}
	for name, c := range map[string]struct {
		goal             Goal
		through          bool
		start, committed string
		statuses         []string
		want             string // in the error; "" for success at the last status
	}{
		"all":                 {Goal{All: true}, false, copying, removed, []string{copying, removed}, lost},
		"through failures":    {Goal{All: true}, true, failed, removed, []string{failed, removed}, lost},
		"before the wait":     {Goal{All: true, Named: named}, false, removed, removed, []string{removed}, lost},
		"count, named":        {Goal{Count: 2, Named: named}, false, removed, removed, []string{removed}, lost},
		"count":               {Goal{Count: 2}, false, copying, removed, []string{copying, removed}, "only 1 of the 2"},
		"home, named":         {Goal{Home: true, Named: named}, false, copying, removed, []string{removed}, lost},
		"one region":          {Goal{Regions: []string{"East"}}, false, copying, removed, []string{copying, removed}, lost},
		"no region":           {Goal{All: true}, false, "", "", []string{""}, "no target regions"},
		"failure":             {Goal{All: true}, false, copying, failed, []string{copying, failed}, "keeps retrying"},
		"retry":               {Goal{All: true}, true, copying, done, []string{failed, done}, ""},
		"lagging node":        {Goal{All: true, Named: named}, false, copying, copying, []string{removed, copying, done}, ""},
		"another's region":    {Goal{All: true, Named: named[:1]}, false, copying, removed, []string{copying, removed}, ""},
		"an added one counts": {Goal{All: true}, false, removed, copying, []string{copying, done}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			v, _ := targets(c.start)
			seen := 0
			_, err := Wait(t.Context(), scriptedNode(t, c.committed, c.statuses), v, c.goal, Options{
				Log: progress.Writer{Out: io.Discard}, ThroughFailures: c.through, Progress: func(v1.VersionStatus) { seen++ },
			})
			if seen != len(c.statuses) {
				t.Errorf("the wait ended after %d of %d statuses: %v", seen, len(c.statuses), err)
			}
			if (err == nil) != (c.want == "") || err != nil && (exit.Code(err) != exit.SomeFailed || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %v with exit code %d, want %q", err, exit.Code(err), c.want)
			}
		})
	}
}
