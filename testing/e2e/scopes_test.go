package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"loggia/api/v1"
)

// TestResourceCommands covers scopes, partial updates and repeated publishes through the CLI.
func TestResourceCommands(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a,b")
	dir := t.TempDir()
	disk := image(t, filepath.Join(dir, "disk.raw"), 1, 1)
	otherDisk := image(t, filepath.Join(dir, "other.raw"), 1, 2)
	publish := []string{"publish", disk, "g/i/1.0.0", "--regions", "a,b"}
	first := read[v1.Version](t, c.user, append(publish, "--wait", "none")...)
	login := func(t *testing.T, name string) user {
		token := read[v1.Token](t, c.user, "token", "create", name, "--principal", name)
		return c.with("LOGGIA_TOKEN="+token.Secret, "LOGGIA_SUBSCRIPTION=")
	}

	t.Run("repeated publish", func(t *testing.T) {
		if v := read[v1.Version](t, c.user, publish...); v.State != "Completed" || v.ETag != first.ETag {
			t.Errorf("got %+v", v)
		}
		c.fails(t, 5, []string{"different content"}, "publish", otherDisk, "g/i/1.0.0")
		c.fails(t, 5, []string{"--regions"}, "publish", disk, "g/i/1.0.0", "--regions", "a=2")
		pkg := filepath.Join(dir, "package")
		if err := os.WriteFile(pkg, []byte("not a multiple of 512 bytes"), 0o600); err != nil {
			t.Fatal(err)
		}
		app := read[v1.Version](t, c.user, "app", "publish", pkg, "g/app/1.0.0", "--install", "i", "--remove", "r")
		c.ok(t, "app", "publish", pkg, app.ID, "--install", "i", "--remove", "r")
	})

	t.Run("second tenant", func(t *testing.T) {
		c.ok(t, "acl", "tenant", "create", "acme")
		sub := read[v1.Subscription](t, c.user, "acl", "subscription", "create", "prod", "--tenant", "acme")
		c.ok(t, "acl", "principal", "create", "boss", "--tenant", "acme")
		c.fails(t, 2, []string{"--scope", "another tenant"}, "acl", "role", "assign", "Owner", "boss", "--scope", "/")
		c.ok(t, "acl", "role", "assign", "Owner", "boss", "--subscription", "prod")
		boss := login(t, "boss").with("LOGGIA_ADDRESS=" + c.address("b"))
		if subs := read[[]v1.Subscription](t, boss, "acl", "subscription", "list"); len(subs) != 1 || subs[0].ID != sub.ID {
			t.Errorf("subscriptions: %+v", subs)
		}
		boss.ok(t, "resource-group", "create", "team", "--tag", "kept=yes")
		boss.ok(t, "resource-group", "create", "team")
		if out := boss.ok(t, "resource-group", "list", "-o", "json"); !strings.Contains(out, "kept") {
			t.Errorf("groups: %s", out)
		}
		v := read[v1.Version](t, boss, "publish", otherDisk, "g/i/1.0.0", "-g", "team", "--regions", "a,b")
		next := read[v1.Version](t, c.with("LOGGIA_SUBSCRIPTION="+sub.ID), "publish", otherDisk, "g/i/2.0.0", "--base", v.ID)
		snapshot := read[v1.Snapshot](t, boss, "upload", otherDisk, "--name", "s", "-g", "team")
		for _, id := range []string{v.ID, next.ID, snapshot.ID} {
			if !strings.HasPrefix(id, "/subscriptions/"+sub.ID+"/resourceGroups/team/") {
				t.Errorf("created %s", id)
			}
		}
		out := filepath.Join(dir, "out.raw")
		c.ok(t, "pull", v.ID, "-o", out)
		same(t, out, otherDisk)
		boss.ok(t, "verify", out, "g/i/1.0.0")
		boss.ok(t, "status", v.ID)
		boss.fails(t, 4, nil, "version", "show", first.ID)
		c.fails(t, 2, []string{"takes GALLERY"}, "gallery", "delete", v.ID)
		c.fails(t, 2, []string{"--subscription"}, "version", "delete", v.ID, "--subscription", "default")
		c.fails(t, 3, []string{"typo"}, "publish", disk, "g/i/3.0.0", "--subscription", "typo")
		boss.fails(t, 5, []string{"--recursive"}, "resource-group", "delete", "team")
		boss.ok(t, "resource-group", "delete", "team", "--recursive")
		boss.fails(t, 3, nil, "gallery", "show", "g")
	})

	t.Run("publisher of one definition", func(t *testing.T) {
		c.ok(t, "acl", "principal", "create", "ci")
		c.ok(t, "acl", "role", "assign", "Contributor", "ci", "--scope", strings.TrimSuffix(first.ID, "/versions/1.0.0"))
		ci := login(t, "ci")
		ci.ok(t, "publish", disk, "g/i/1.1.0")
		ci.fails(t, 4, nil, "publish", disk, "g/another/1.0.0")
	})

	t.Run("only what is named changes", func(t *testing.T) {
		type described struct {
			Description string
			Tags        map[string]string
		}
		for command, args := range map[string][]string{
			"gallery": {"g", "--max-stale", "10m"}, "image": {"g/win", "--os-type", "Windows"}, "app": {"g/win", "--os-type", "Windows"},
		} {
			c.ok(t, slices.Concat([]string{command, "create"}, args, []string{"--tag", "k=v"})...)
			if got := read[described](t, c.user, command, "create", args[0], "--description", "text"); got.Tags["k"] != "v" {
				t.Errorf("%s create: %+v", command, got)
			}
			if got := read[described](t, c.user, command, "update", args[0], "--tag", ""); got.Description != "text" || len(got.Tags) > 0 {
				t.Errorf("%s update: %+v", command, got)
			}
		}
		if g := read[v1.Gallery](t, c.user, "gallery", "show", "g"); g.MaxStale != 600 {
			t.Errorf("got %+v", g)
		}
		c.ok(t, "version", "update", "g/i/1.0.0", "--allow-removal")
		c.fails(t, 5, []string{"--allow-removal"}, "version", "update", "g/i/1.0.0", "--regions", "a")
		c.ok(t, "version", "update", "g/i/1.0.0", "--regions", "a", "--allow-removal")
	})
}
