package root

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/exit"
)

func TestWaitForHosts(t *testing.T) {
	isolateUser(t)
	at := func(version string, c v1.HostCounts) v1.Rollout {
		c.Total = c.Ready + c.Updating + c.Failed + c.Offline + c.New
		known := c
		known.Total, known.New = c.Total-c.New, 0
		return v1.Rollout{Follow: "g/i/stable", Wanted: []string{version}, Counts: c, ByWanted: map[string]v1.HostCounts{version: known}}
	}
	type counts = v1.HostCounts
	// staged adds ready hosts in a region that has another version, or none.
	staged := func(version string, ready int, c counts) v1.Rollout {
		r := at("2.0.0", c)
		if r.Counts.Total, r.Counts.Ready = r.Counts.Total+ready, r.Counts.Ready+ready; version != "" {
			r.Wanted, r.ByWanted[version] = []string{version, "2.0.0"}, counts{Total: ready, Ready: ready}
		}
		return r
	}
	in := func(r v1.Rollout, regions map[string]string) v1.Rollout {
		r.Regions = regions
		return r
	}
	twoRegions := map[string]string{"east": "1.0.0", "west": "2.0.0"}
	latest, stranded := in(staged("1.0.0", 1, counts{Ready: 1}), twoRegions), at("2.0.0", counts{Ready: 1})
	latest.Follow, stranded.Counts = "g/i/latest", counts{Total: 2, Ready: 1, Failed: 1}
	for name, test := range map[string]struct {
		flags string
		polls []v1.Rollout // the last one repeats
		code  int
		want  string
	}{
		"converges":      {"-o json", []v1.Rollout{at("2.0.0", counts{Updating: 2}), at("2.0.0", counts{Ready: 2})}, exit.OK, `"ready": 2`},
		"enough":         {"--percent 95", []v1.Rollout{at("2.0.0", counts{Ready: 19, Updating: 1})}, exit.OK, ""},
		"not enough":     {"--percent 95 --timeout 300ms", []v1.Rollout{at("2.0.0", counts{Ready: 18, Updating: 1})}, exit.SomeFailed, "timed out"},
		"fails":          {"--percent 50", []v1.Rollout{at("2.0.0", counts{Ready: 9, Failed: 1})}, exit.SomeFailed, `h1: disk full\x1b`},
		"may fail":       {"--percent 90 --max-failed 1", []v1.Rollout{at("2.0.0", counts{Ready: 9, Failed: 1})}, exit.OK, ""},
		"offline before": {"", []v1.Rollout{at("2.0.0", counts{Ready: 1, Offline: 3, New: 1})}, exit.OK, ""},
		"all offline":    {"--timeout 300ms", []v1.Rollout{at("2.0.0", counts{Offline: 3})}, exit.SomeFailed, "timed out"},
		"offline, done":  {"", []v1.Rollout{at("2.0.0", counts{Offline: 3, OfflineReady: 3})}, exit.OK, ""},
		"goes offline":   {"--timeout 1500ms", []v1.Rollout{at("2.0.0", counts{Updating: 2}), at("2.0.0", counts{Ready: 1, Offline: 1})}, exit.SomeFailed, "timed out"},
		"rolled back": {"", []v1.Rollout{in(at("2.0.0", counts{Updating: 2}), map[string]string{"west": "2.0.0"}),
			in(at("1.0.0", counts{Ready: 2}), map[string]string{"west": "1.0.0"})}, exit.SomeFailed, "left version 2.0.0"},
		"staged":       {"--percent 90 --timeout 300ms", []v1.Rollout{staged("1.0.0", 99, counts{Updating: 1})}, exit.SomeFailed, "timed out"},
		"staged, done": {"", []v1.Rollout{staged("1.0.0", 99, counts{Ready: 1})}, exit.OK, ""},
		"first region": {"--percent 90 --timeout 300ms", []v1.Rollout{staged("", 99, counts{Updating: 1})}, exit.SomeFailed, "timed out"},
		"region reverts": {"", []v1.Rollout{in(at("2.0.0", counts{Updating: 2}), map[string]string{"east": "2.0.0", "west": "2.0.0"}),
			in(staged("1.0.0", 1, counts{Ready: 1}), twoRegions)}, exit.SomeFailed, "left version 2.0.0"},
		"host deleted": {"", []v1.Rollout{at("2.0.0", counts{Updating: 2}), at("2.0.0", counts{Ready: 1})}, exit.OK, ""},
		"last of a region deleted": {"", []v1.Rollout{in(staged("1.0.0", 1, counts{Updating: 1}), twoRegions),
			in(at("2.0.0", counts{Ready: 1}), map[string]string{"west": "2.0.0"})}, exit.OK, ""},
		"region moves": {"", []v1.Rollout{in(staged("1.0.0", 1, counts{Updating: 1}), twoRegions),
			in(at("1.0.0", counts{Ready: 2}), map[string]string{"east": "1.0.0", "west": "1.0.0"})}, exit.SomeFailed, "left version 2.0.0"},
		"failure is cured":  {"", []v1.Rollout{at("2.0.0", counts{Failed: 1}), at("2.0.0", counts{Ready: 1})}, exit.OK, ""},
		"stranded":          {"--max-failed 1 --timeout 300ms", []v1.Rollout{stranded}, exit.SomeFailed, "timed out"},
		"expected version":  {"--version 2.0.0", []v1.Rollout{in(staged("1.0.0", 1, counts{Ready: 1}), twoRegions)}, exit.OK, ""},
		"other version":     {"--version 3.0.0", []v1.Rollout{at("2.0.0", counts{Ready: 1})}, exit.SomeFailed, "not 3.0.0"},
		"latest differs":    {"--version 2.0.0", []v1.Rollout{latest}, exit.SomeFailed, "1.0.0 in east"},
		"version is a name": {"--version stable", nil, exit.Usage, "must be a number"},
		"no host":           {"--label ring=canry", []v1.Rollout{{Follow: "g/i/testing"}}, exit.NotFound, "ring=canry"},
		"only new hosts":    {"", []v1.Rollout{{Follow: "g/i/stable", Counts: counts{Total: 1, New: 1}}}, exit.NotFound, "has made contact"},
		"no version":        {"", []v1.Rollout{{Follow: "g/i/stable", Counts: counts{Total: 1, Ready: 1}}}, exit.NotFound, "no version"},
		"empty label":       {"--label=", nil, exit.Usage, "--label is empty"},
		"percent too big":   {"--percent 101", nil, exit.Usage, "at most 100"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var polled atomic.Int32
			url, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
				var body any = v1.HostList{Value: []v1.Host{{Name: "h1",
					Images: []v1.HostImage{{State: v1.HostFailed, ImageReport: v1.ImageReport{Follow: "g/i/stable", Error: "disk full\x1b"}}}}}}
				if r.URL.Path == "/v1/rollouts" {
					if r.URL.Query().Get("consistency") != "strong" {
						t.Error("a stale node could pass the gate")
					}
					body = v1.List[v1.Rollout]{Value: []v1.Rollout{test.polls[min(int(polled.Add(1)), len(test.polls))-1]}}
				}
				_ = json.NewEncoder(w).Encode(body)
			})
			follow := "g/i/stable"
			if name == "latest differs" {
				follow = latest.Follow
			}
			expectRun(t, "wait "+follow+" --hosts --token t --address "+url+" --cacert "+ca+" "+test.flags, test.code, test.want)
		})
	}
}

func TestWaitForHostsWarnsOfSharedCredentials(t *testing.T) {
	isolateUser(t)
	counts := v1.HostCounts{Total: 1, Ready: 1, Duplicate: 1}
	url, ca := serveTLS(t, func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(v1.List[v1.Rollout]{Value: []v1.Rollout{{Follow: "g/i/stable", Wanted: []string{"2.0.0"},
			Counts: counts, ByWanted: map[string]v1.HostCounts{"2.0.0": counts}}}})
	})
	var messages strings.Builder
	root := New("dev", io.Discard, &messages)
	root.SetArgs(strings.Fields("wait g/i/stable --hosts --token t --address " + url + " --cacert " + ca))
	if err := root.ExecuteContext(t.Context()); err != nil || !strings.Contains(messages.String(), "share the credential of 1") {
		t.Errorf("%v: %s", err, &messages)
	}
}
