package root

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"loggia/api/respond"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
)

// serveLists serves the given bodies or errors by their paths below /v1. Other paths are empty lists.
func serveLists(t *testing.T, bodies map[string]any) {
	isolateUser(t)
	url, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
		body := bodies[strings.TrimPrefix(r.URL.Path, "/v1/")]
		if kind, ok := body.(gallery.Kind); ok {
			respond.Error(slog.New(slog.DiscardHandler), w, r, &gallery.Error{Kind: kind, Message: "refused"})
			return
		}
		if _, ok := body.(v1.VersionStatus); !ok {
			body = map[string]any{"value": body}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(body)
	})
	t.Setenv("LOGGIA_ADDRESS", url)
	t.Setenv("LOGGIA_CACERT", ca)
	t.Setenv("LOGGIA_TOKEN", "t")
}

func expectRows(t *testing.T, line string, want ...string) {
	t.Helper()
	var got []string
	for row := range strings.Lines(expectRun(t, line, exit.OK, "")) {
		got = append(got, strings.Join(strings.Fields(row), " "))
	}
	if len(got) == 0 || strings.Join(got[1:], "\n") != strings.Join(want, "\n") {
		t.Errorf("loggia %s: got\n%s\nwant\n%s", line, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestLsShowsWhatIsNotServed(t *testing.T) {
	version := func(name, state string, latestIn ...string) v1.Version {
		return v1.Version{Gallery: "g", Image: "i", Name: name, State: state, LatestIn: latestIn,
			TargetRegions: []v1.TargetRegion{{Name: "a"}, {Name: "b"}, {Name: "c"}, {Name: "d"}}}
	}
	versions := []v1.Version{version("1.0.0", "Completed", "b", "c"), version("1.1.0", "InProgress", "a", "d"),
		version("1.2.0", "Completed"), version("1.3.0", "Completed")}
	versions[2].Revocation = &v1.Revocation{Reason: "bad"}
	versions[3].ExcludeFromLatest, versions[3].TargetRegions = true, []v1.TargetRegion{{Name: "a"}}
	versions[3].Quarantine = &v1.Violation{Details: "reported"}
	serveLists(t, map[string]any{
		"galleries/g/images/i/versions": versions,
		"galleries/g/images/i/versions/1.1.0/status": v1.VersionStatus{Regions: []v1.RegionStatus{
			{Region: "a", State: "Completed"},
			{Region: "b", State: "Replicating", Replicas: []v1.Replica{{State: "Replicating", Reason: "StoreFull"}}},
			{Region: "c", State: "Replicating", Replicas: []v1.Replica{{State: "Replicating"}}},
			{Region: "d", State: "Replicating", Replicas: []v1.Replica{{State: "Completed"}, {Paused: &v1.Pause{}}}},
		}},
		"galleries/g/images/i/channels": []v1.Channel{
			{Name: "beta", Regions: []v1.ChannelRegion{{Name: "a", Revoked: "1.2.0"}, {Name: "far", Revoked: "1.2.0"}}},
			{Name: "new", Regions: []v1.ChannelRegion{{Name: "a"}}},
			{Name: "stable", Regions: []v1.ChannelRegion{{Name: "a", Version: "1.3.0"},
				{Name: "b", Version: "1.0.0", Pending: "1.3.0", NotTargeted: true}, {Name: "far", Pending: "1.3.0", NotTargeted: true}}},
		},
	})
	expectRows(t, "ls g/i",
		"g/i beta 1.2.0 revoked a bad",
		"g/i new - none - -",
		"g/i stable 1.3.0 quarantined a reported",
		"g/i stable 1.3.0 untargeted b -",
		"g/i stable 1.0.0 complete b -",
		"g/i latest 1.2.0 revoked a,b,c,d bad",
		"g/i latest 1.1.0 complete a -",
		"g/i latest 1.1.0 stuck b StoreFull",
		"g/i latest 1.1.0 replicating c -",
		"g/i latest 1.1.0 partial d paused",
		"g/i latest 1.0.0 complete b,c -")
}

func TestListsOfAnEmptyCluster(t *testing.T) {
	serveLists(t, nil)
	for _, command := range []string{"ls", "channel list", "version list"} {
		expectRows(t, command)
		expectRun(t, command+" -o json", exit.OK, "[]")
		for _, bad := range []string{"g/", "/i", "g/i/1.0.0"} {
			expectRun(t, command+" "+bad, exit.Usage, "must be GALLERY or GALLERY/IMAGE")
		}
	}
	expectRun(t, "version list --quiet", exit.Usage, "--quiet needs GALLERY")
}

func TestListsCoverWhatTheCallerMayRead(t *testing.T) {
	const subscription = "98aad601-0725-493a-8eef-1be0be755180"
	const id = "/subscriptions/" + subscription + "/resourceGroups/default/providers/Microsoft.Compute/galleries/g"
	bodies := map[string]any{
		"galleries":                           []v1.Gallery{{Name: "closed"}, {Name: "g", ID: id}},
		"galleries/closed/images":             gallery.ErrForbidden,
		"galleries/closed/applications":       gallery.ErrForbidden,
		"galleries/g/images/deleted/versions": gallery.ErrNotFound,
		"galleries/g/images/secret/versions":  gallery.ErrForbidden,
	}
	add := func(g, kind string, images ...string) {
		var all []v1.Image
		for _, i := range images {
			all = append(all, v1.Image{Gallery: g, Name: i})
			if path := "galleries/" + g + "/images/" + i + "/versions"; bodies[path] == nil {
				bodies[path] = []v1.Version{{Gallery: g, Image: i, Name: "1.0.0"}, {Gallery: g, Image: i, Name: "2.0.0"}}
			}
		}
		bodies["galleries/"+g+"/"+kind] = all
	}
	images, want := []string{"deleted", "secret"}, ""
	for n := range 30 { // more than the concurrent requests
		images, want = append(images, fmt.Sprint("i", n)), want+fmt.Sprintf("g/i%d/2.0.0 ", n)
	}
	own := "shared:" + subscription + "-G"
	add("g", "images", images...)
	add("g", "applications", "@app")
	add("shared:other", "images", "i")
	add(own, "images", "i0")
	bodies["catalog/shared"] = []v1.CatalogImage{{Image: v1.Image{Gallery: own}}, {Image: v1.Image{Gallery: "shared:other"}}}
	names := func(line string) (out string) {
		var list []v1.Version
		if err := json.Unmarshal([]byte(expectRun(t, line+" --last 1 -o json", exit.OK, "")), &list); err != nil {
			t.Fatal(err)
		}
		for _, v := range list {
			out += v.Gallery + "/" + v.Image + "/" + v.Name + " "
		}
		return out
	}
	serveLists(t, bodies)
	want += "g/@app/2.0.0 "
	for line, want := range map[string]string{
		"version list": want + "shared:other/i/2.0.0 ", "version list g": want, "version list -g default": want,
		"version list shared:other": "shared:other/i/2.0.0 ",
	} {
		if got := names(line); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
	expectRun(t, "version list closed", exit.Denied, "")
	expectRun(t, "version list g/secret", exit.Denied, "")
}

func TestListFailsInsteadOfLeavingOutAnImage(t *testing.T) {
	serveLists(t, map[string]any{
		"galleries":                     gallery.ErrForbidden,
		"galleries/g/images":            []v1.Image{{Gallery: "g", Name: "i"}},
		"galleries/g/images/i/channels": gallery.ErrInvalid,
	})
	expectRun(t, "ls g", exit.Usage, "g/i: ")
	expectRun(t, "ls", exit.Denied, "name its gallery")
}
