package e2e

import (
	"net"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "loggia/api/v1"
)

// TestSitesPage runs docs/operations/sites.md from top to bottom.
func TestSitesPage(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "west"), t.TempDir()
	stable, other := image(t, filepath.Join(dir, "stable"), 1, 1), image(t, filepath.Join(dir, "other"), 1, 2)
	c.ok(t, "publish", stable, "prod/debian/1.0.0")
	c.ok(t, "channel", "set", "prod/debian/stable", "1.0.0")
	for _, name := range []string{"1.1.0", "1.2.0", "1.3.0"} {
		c.ok(t, "publish", other, "prod/debian/"+name)
	}

	address := port(t)
	_, gossip, _ := net.SplitHostPort(port(t))
	script := strings.NewReplacer(
		"192.0.2.40:7443", address,
		"192.0.2.40", address+" --dir north --gossip-port "+gossip,
		"192.0.2.10", strings.TrimPrefix(c.address("west"), "https://"),
		"systemctl enable --now loggia", "loggia server --config north/loggia.yaml >north.log 2>&1 &",
	).Replace(strings.Join(shellBlocks(repositoryFile(t, "docs/operations/sites.md")), ""))
	out := runScript(t, c.user, dir, stopClusters+script)
	t.Log(out)
	wantTexts(t, out, "under the bandwidth limits", "default regions: west north", "north serves it as stable",
		"leaves north without a latest version", "paused since")
	same(t, filepath.Join(dir, "debian.raw"), stable)
}

func TestReplicateSelectsAndRespectsSafeguards(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a,b")
	file := image(t, filepath.Join(c.dir, "image"), 1, 1)
	for _, name := range []string{"1.0.0", "2.0.0", "3.0.0", "4.0.0"} {
		c.ok(t, "publish", file, "g/i/"+name, "--regions", "a")
	}
	c.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	c.ok(t, "version", "revoke", "g/i/4.0.0", "--reason", "broken")
	wantInB := func(want ...string) {
		t.Helper()
		var got []string
		for _, v := range read[[]v1.Version](t, c.user, "version", "list", "g/i") {
			if len(v.TargetRegions) == 2 {
				got = append(got, v.Name)
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("region b is a target of %v, want %v", got, want)
		}
	}

	c.fails(t, 2, []string{"--newest 0"}, "replicate", "g", "--add-region", "b", "--newest", "0")
	c.fails(t, 2, []string{"one REGION"}, "replicate", "g", "--add-region", "a,b")
	c.fails(t, 2, []string{"version update"}, "replicate", "g/i/1.0.0", "--add-region", "b")
	c.fails(t, 3, []string{"nowhere"}, "replicate", "g", "--remove-region", "nowhere")
	plan := read[struct {
		Total    struct{ Bytes int64 } `json:"estimate"`
		Versions []struct{ Bytes int64 }
	}](t, c.user, "replicate", "g", "--add-region", "b", "--dry-run")
	if plan.Total.Bytes == 0 || plan.Total.Bytes != plan.Versions[0].Bytes {
		t.Errorf("identical versions do not count once: %+v", plan.Total)
	}
	wantInB()

	c.ok(t, "pause", "--region", "b")
	c.fails(t, 6, []string{"b is paused", "timed out"}, "replicate", "g", "--add-region", "b", "--newest", "1", "--timeout", "200ms")
	wantInB("3.0.0")
	c.ok(t, "resume", "--region", "b")
	c.ok(t, "lock", "create", "keep", "g/i/2.0.0", "--level", "ReadOnly")
	c.fails(t, 5, []string{"g/i/2.0.0", "keep"}, "replicate", "g", "--add-region", "b", "--dry-run")
	c.fails(t, 5, []string{"g/i/2.0.0", "keep"}, "replicate", "g", "--add-region", "b")
	wantInB("1.0.0", "3.0.0")
	c.ok(t, "lock", "delete", "keep", "g/i/2.0.0")
	c.ok(t, "replicate", "g", "--add-region", "b")

	c.fails(t, 5, []string{"--allow-removal"}, "replicate", "g", "--remove-region", "b")
	c.fails(t, 5, []string{"home"}, "replicate", "g", "--remove-region", "a", "--allow-removal")
	wantInB("1.0.0", "2.0.0", "3.0.0")
	for range 2 {
		c.ok(t, "replicate", "g", "--remove-region", "b", "--released", "--allow-removal")
		wantInB("2.0.0")
	}
}

func TestRemovalTakesExactlyTheHighest(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a,b")
	file := image(t, filepath.Join(c.dir, "image"), 1, 1)
	wantRemoved := func(want string) {
		t.Helper()
		plan := read[struct{ Versions []struct{ Name string } }](t, c.user,
			"replicate", "g/i", "--remove-region", "b", "--newest=1", "--allow-removal")
		if len(plan.Versions) != 1 || plan.Versions[0].Name != want {
			t.Errorf("removed %v, want only %s", plan.Versions, want)
		}
	}
	for _, name := range []string{"1.0.1", "1.0.2", "1.0.3"} {
		c.ok(t, "publish", file, "g/i/"+name, "--regions", "a")
		c.ok(t, "channel", "set", "g/i/stable", name)
	}
	c.ok(t, "replicate", "g/i", "--add-region", "b")
	wantRemoved("g/i/1.0.3")

	c.ok(t, "replicate", "g/i", "--add-region", "b")
	c.ok(t, "publish", file, "g/i/2.0.0", "--regions", "a", "--exclude-from-latest")
	c.ok(t, "version", "update", "g/i/1.0.3", "--priority", "low")
	c.ok(t, "replicate", "g/i", "--add-region", "b", "--newest=1")
	wantRemoved("g/i/2.0.0")

	c.ok(t, "replicate", "g/i", "--add-region", "b", "--newest=1")
	c.ok(t, "version", "revoke", "g/i/2.0.0", "--reason", "defect")
	wantRemoved("g/i/2.0.0")
}

func TestNewSiteGetsTheVersionsThatMatter(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a,b")
	file := image(t, filepath.Join(c.dir, "image"), 1, 1)
	for _, name := range []string{"1.0.1", "1.0.2", "1.0.3", "1.0.4", "1.0.5", "1.0.6"} {
		c.ok(t, "publish", file, "g/i/"+name, "--regions", "a")
	}
	for _, name := range []string{"g/i/2.0.0", "g/tests/1.0.0"} {
		c.ok(t, "publish", file, name, "--regions", "a", "--exclude-from-latest")
	}
	c.ok(t, "channel", "set", "g/i/stable", "1.0.1")
	c.ok(t, "channel", "set", "g/i/stable", "1.0.4")
	wantAdded := func(want string, args ...string) {
		t.Helper()
		var got []string
		args = append([]string{"replicate", "--add-region", "b"}, args...)
		for _, v := range read[struct {
			Versions []struct{ Name, Action string }
		}](t, c.user, args...).Versions {
			if v.Action == "add" {
				got = append(got, path.Base(v.Name))
			}
		}
		if slices.Sort(got); strings.Join(got, " ") != want {
			t.Errorf("%v adds %v, want %s", args, got, want)
		}
	}

	wantAdded("1.0.5 1.0.6 2.0.0", "g/i", "--dry-run", "--newest", "2")
	wantAdded("1.0.0", "g/tests", "--dry-run", "--newest", "2")
	wantAdded("1.0.1 1.0.4 1.0.5 1.0.6 2.0.0", "g/i", "--dry-run", "--newest", "3")
	// A removal leaves what an addition has brought along, also if it runs twice.
	c.ok(t, "replicate", "g/i", "--add-region", "b", "--newest=1", "--released")
	for range 2 {
		c.ok(t, "replicate", "g/i", "--remove-region", "b", "--allow-removal", "--newest=1")
	}
	wantAdded("1.0.2 1.0.3 2.0.0", "g/i", "--dry-run")
	c.ok(t, "replicate", "g/i", "--remove-region", "b", "--allow-removal")
	wantAdded("1.0.1 1.0.4 1.0.5 1.0.6", "g/i", "--dry-run", "--released")
	wantAdded("1.0.1 1.0.2 1.0.3 1.0.4 1.0.5 1.0.6 2.0.0", "g/i", "--dry-run")
	c.ok(t, "retention", "set", "g/i", "--keep", "1")
	wantTexts(t, c.ok(t, "replicate", "g/i", "--add-region", "b", "--dry-run"), "retention would remove it: not among the newest 1")
	c.ok(t, "operator", "expiry", "hold", "review")
	wantAdded("1.0.1 1.0.2 1.0.3 1.0.4 1.0.5 1.0.6 2.0.0", "g/i", "--dry-run")
	c.ok(t, "operator", "expiry", "resume")
	c.ok(t, "lock", "create", "keep", "g/i/1.0.1", "--level", "ReadOnly")
	c.fails(t, 5, []string{"g/i/1.0.1", "rollback target of channel stable"}, "replicate", "g/i", "--add-region", "b", "--dry-run")
	c.ok(t, "lock", "delete", "keep", "g/i/1.0.1")
	wantAdded("1.0.1 1.0.4 1.0.5 1.0.6 2.0.0", "g/i")
	wantAdded("", "g/i")
	for _, d := range read[v1.Retention](t, c.user, "retention", "show", "g/i").Versions {
		if d.Action != "keep" || d.Blocked != "" {
			t.Errorf("retention takes back what the site got: %+v", d)
		}
	}
	c.ok(t, "channel", "rollback", "g/i/stable")
}

func TestStoreSpreadFollowsTheAdvice(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a", "--zones", "2")
	added := "a/" + read[[]v1.StoreStatus](t, c.user, "store", "list")[1].Name
	c.ok(t, "store", "drain", added)
	image(t, filepath.Join(c.dir, "image"), 1, 1)
	wantTexts(t, runScript(t, c.user, c.dir, "loggia publish image g/i/1.0.0 --regions a=2"), "keeps 2 copies in 1 store")
	c.ok(t, "store", "drain", added, "--cancel")

	wantTexts(t, c.ok(t, "advise", "g/i/1.0.0", "--vms", "40"), "loggia store spread a")
	wantTexts(t, c.ok(t, "doctor"), "replicas of g/i/1.0.0 share a store", "loggia store spread a")
	wantTexts(t, c.ok(t, "store", "spread", "a", "--dry-run"), "not started")
	c.ok(t, "pause", "--region", "a")
	c.fails(t, 6, []string{"paused"}, "store", "spread", "a", "--wait")
	wantTexts(t, c.ok(t, "store", "spread", "a", "--cancel"), "not started")
	c.ok(t, "resume", "--region", "a")
	c.ok(t, "store", "spread", "a", "--wait")
	wantTexts(t, c.ok(t, "advise", "g/i/1.0.0", "--vms", "40"), "meets the guidance")
}
