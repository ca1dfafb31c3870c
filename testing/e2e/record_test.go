package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// eventsUpToDenial lets a user fail to delete a host, and returns the log once it has that event. A node logs the requests
// that change nothing in their order, so the log then has all earlier ones.
func eventsUpToDenial(t *testing.T, denied, reader user, host string) (events []gallery.Event) {
	t.Helper()
	denied.says(t, "host delete --yes "+host, 4)
	eventually(t, "the denial in the log", func() error {
		events = read[[]gallery.Event](t, reader, "activity", "--scope", "/", "--limit", "1000")
		if !slices.ContainsFunc(events, func(e gallery.Event) bool { return e.Note == "host "+host }) {
			return gallery.ErrNotFound
		}
		return nil
	})
	return events
}

// TestTheRecordOfReleases follows an auditor: who released what and why, what a host held, and which version a file is.
func TestTheRecordOfReleases(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "a"), t.TempDir()
	principal := func(name, role string) user {
		c.ok(t, "acl", "principal", "create", name, "--secret=false")
		c.ok(t, "acl", "role", "assign", role, name, "--scope", "g")
		return c.with("LOGGIA_TOKEN=" + strings.TrimSpace(c.ok(t, "token", "create", name, "--principal", name)))
	}
	one, two := image(t, filepath.Join(dir, "one"), 1, 1), image(t, filepath.Join(dir, "two"), 1, 2)
	c.ok(t, "publish", one, "g/i/1.0.0", "--tag", `build=repo=images,ref="main"`)
	alice, ci := principal("alice", "Contributor"), principal("ci", "Image Publisher")
	ci.ok(t, "publish", two, "g/i/2.0.0")
	alice.ok(t, "publish", two, "g/other/1.0.0")
	for _, e := range eventsUpToDenial(t, ci, c.user, "first") {
		if e.Category == gallery.CategorySecurity && e.Note != "host first" {
			t.Errorf("a successful publish has logged %+v", e)
		}
	}
	c.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	agent := writeIn(t, dir, "host/agent.yaml", c.ok(t, "host", "add", "berlin", "--scope", "g")+
		"\nimages: [{follow: g/i/stable, directory: {path: images}}]\nstate: state\n")
	c.ok(t, "agent", "--config", agent, "--once")

	t.Run("who and why", func(t *testing.T) {
		alice.says(t, "rollout start g/i/stable 2.0.0 --waves 100% --reason OPS-6", 0, "by alice", "OPS-6")
		alice.says(t, "rollout abort g/i/stable --reason OPS-7", 0)
		alice.says(t, "channel set g/i/stable 2.0.0 --reason OPS-8", 0)
		c.ok(t, "agent", "--config", agent, "--once")
		alice.says(t, "channel rollback g/i/stable --reason "+strings.Repeat("x", gallery.MaxReleaseReason+1), 2, "256 bytes")
		alice.says(t, "channel rollback g/i/stable --reason OPS-9", 0)
		var got []string
		for _, m := range read[[]v1.ChannelMove](t, c.user, "channel", "history", "g/i/stable")[:4] {
			got = append(got, strings.Join([]string{m.Action, m.Version, m.ByName, m.Reason}, " "))
		}
		want := []string{"rollback 2.0.0 alice OPS-9", "set 2.0.0 alice OPS-8", "abort 2.0.0 alice OPS-7", "start 2.0.0 alice OPS-6"}
		if !slices.Equal(got, want) {
			t.Errorf("the history is %q, want %q", got, want)
		}
		c.says(t, "activity g/i/stable --wide", 0, "alice", "reason: OPS-7")
		c.says(t, "version show g/i/2.0.0", 0, "by ci")
		c.says(t, "version show g/i/1.0.0", 0, `repo=images,ref="main"`)
	})
	t.Run("what a host held", func(t *testing.T) {
		c.ok(t, "host", "update", "berlin", "--label", "ring=canary")
		ci.says(t, "host delete berlin --yes", 4)
		c.ok(t, "host", "delete", "berlin", "--yes")
		c.says(t, "host history berlin", 0, "g/i/stable directory 2.0.0", "g/i/stable directory 1.0.0")
		c.says(t, "host history berlin --at "+time.Now().Add(-time.Hour).Format(time.RFC3339), 0, "does not show")
		c.says(t, "host history nowhere", 3)
		ci.says(t, "host history berlin", 4)
	})
	t.Run("which version a file is", func(t *testing.T) {
		alice.ok(t, "version", "revoke", "g/i/2.0.0", "--reason", "no network")
		r := ci.says(t, "verify "+two, 0, "g/other/1.0.0", "g/i/2.0.0, which is revoked: no network")
		offline := c.with("LOGGIA_ADDRESS=").says(t, "verify "+two, 0)
		if r.out != offline.out || len(strings.Fields(r.out)) != 2 || offline.err != "" {
			t.Errorf("verify prints %q, and offline %q and %q", r.out, offline.out, offline.err)
		}
		c.with("LOGGIA_TOKEN=wrong").says(t, "verify "+two, 0, "cannot tell which version")
		c.says(t, "verify "+one+" g/i", 0, "g/i/1.0.0")
		c.says(t, "verify "+one+" g/other", 9, "does not match")
	})
	t.Run("another tenant learns no names", func(t *testing.T) {
		c.ok(t, "acl", "tenant", "create", "research")
		c.ok(t, "acl", "principal", "create", "guest", "--tenant", "research", "--secret=false")
		c.ok(t, "acl", "role", "assign", "Compute Gallery Image Reader", "guest", "--scope", "g/i")
		sub := strings.Split(read[v1.Version](t, c.user, "version", "show", "g/i/2.0.0").ID, "/")[2]
		guest := c.with("LOGGIA_TOKEN="+strings.TrimSpace(c.ok(t, "token", "create", "guest", "--principal", "guest")),
			"LOGGIA_SUBSCRIPTION="+sub)
		for _, command := range []string{"channel history g/i/stable", "rollout status g/i/stable", "version show g/i/2.0.0", "version list g/i"} {
			ci.says(t, command+" -o json", 0, "alice")
			if r := guest.says(t, command+" -o json", 0, "2.0.0"); strings.Contains(r.out, "yName") {
				t.Errorf("%s names a principal to another tenant:\n%s", command, r.out)
			}
		}
	})
	t.Run("events in names", func(t *testing.T) {
		c.says(t, "rollout start g/other/stable 1.0.0 --waves 100% --dry-run", 3)
		c.ok(t, "channel", "set", "g/i/dev", "1.0.0")
		c.ok(t, "publish", two, "g/i/3.0.0")
		c.ok(t, "rollout", "start", "g/i/dev", "3.0.0", "--waves", "100%", "--dry-run")
		events := eventsUpToDenial(t, alice, c.user, "last")
		var notes []string
		for _, e := range events {
			notes = append(notes, e.Note)
			queued := strings.HasSuffix(e.Operation, "/channels/write") && !strings.Contains(e.Note, ".0.0")
			if queued && (e.Status == gallery.EventSucceeded || strings.Contains(e.Resource, "/other")) {
				t.Errorf("a dry run has logged %+v", e)
			}
		}
		wantTexts(t, fmt.Sprint(notes), `create: principal "alice"`, `role "Contributor" (`, `principal "ci" (`, "), scope g",
			`edit: label ring="canary"`, "host berlin")
	})
}
