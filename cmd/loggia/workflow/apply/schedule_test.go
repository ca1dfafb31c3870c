package apply

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/testing/harness/memservice"
)

// exposures lists what the cluster's state allows or puts at risk.
func (c *cluster) exposures() map[string]bool {
	v, found := c.Machine.View(), map[string]bool{}
	add := func(when bool, parts ...any) {
		if when {
			found[fmt.Sprintln(parts...)] = true
		}
	}
	prod := gallery.GalleryRef{Subscription: memservice.Subscription, Gallery: "prod"}
	for _, image := range v.Artifacts(prod) {
		versions := v.Versions(image.Ref)
		if len(versions) == 0 {
			continue
		}
		add(len(v.BlockingLocks(versions[0].Scope(), true)) == 0, "delete", image.Ref)
		add(len(v.BlockingLocks(image.Scope(), false)) == 0, "change", image.Ref)
		for _, version := range versions {
			action, _ := v.Retention(image.Ref, image.Retention, time.Now().Add(48*time.Hour)).Decide(version)
			add(action == gallery.RetentionDelete, "expire", version.Ref)
			add(action == gallery.RetentionDelete && !v.Gallery(prod).SoftDeletePolicy().Enabled, "purge", version.Ref)
		}
	}
	for _, p := range v.Principals(memservice.Tenant) {
		logins := []string{p.Name}
		for _, credential := range v.FederatedCredentials(p.ID) {
			logins = append(logins, credential.Subject)
		}
		for _, holder := range append([]gallery.PrincipalID{p.ID}, p.Groups...) {
			for _, a := range v.AssignmentsOf(holder) {
				for _, permission := range v.Role(a.Role).Permissions {
					for _, action := range permission.Actions {
						for _, login := range logins {
							add(!p.Disabled && rbac.Covers(a.Scope, v.Gallery(prod).Scope()), login, "may", action)
						}
					}
				}
			}
		}
	}
	return found
}

// checkPrefixes runs a plan step by step, and requires that no step exposes what neither end does.
func (c *cluster) checkPrefixes(t *testing.T, p *Plan, reverseBatches bool) {
	steps := slices.Clone(p.steps)
	if reverseBatches {
		slices.Reverse(steps)
		slices.SortStableFunc(steps, compareSteps)
	}
	before, states := c.exposures(), []map[string]bool{}
	for _, st := range steps {
		if err := p.s.run(t.Context(), st); err != nil {
			t.Fatalf("%v\n%s", err, describe(p))
		}
		states = append(states, c.exposures())
	}
	for i, state := range states {
		for _, exposure := range slices.Sorted(maps.Keys(state)) {
			if !before[exposure] && !states[len(states)-1][exposure] {
				t.Errorf("after %s %s: %s%s", steps[i].write.Action, steps[i].write.address, exposure, describe(p))
			}
		}
	}
}

// TestNoPrefixExposesMore goes from each file of a group to each other one.
func TestNoPrefixExposesMore(t *testing.T) {
	const one, pin = "retention: {maxVersions: 1}", "channels: {pin: {version: 1.0.0}}"
	file := func(gallery, image string) string { return prod(gallery + "images: {debian: {" + image + "}}") }
	access := func(ci, a, assignments string) string {
		return "principals: {g: {kind: Group}, h: {kind: Group}, ci: {" + ci + "}}\n" +
			"roles: {A: {actions: [" + a + "]}, B: {actions: [x/b/read]}, C: {actions: [x/c/read]}}\n" +
			file("assignments: {"+assignments+"}, ", "")
	}
	login := func(subject string) string {
		return "federatedCredentials: {f: {issuer: 'https://e.org', subject: " + subject + "}}"
	}
	for name, files := range map[string][]string{
		"versions": {file("", ""), file("", one+", locks: {a: }"), file("", one+", locks: {b: }"), file("locks: {g: }, ", one),
			file("", one+", locks: {r: {level: ReadOnly}}"), file("", one+", "+pin), file("softDelete: true, ", one),
			file("", "retention: {maxAge: 1d, keep: 4}"), file("locks: {g: }, feeds: {f: }, ", one)},
		"access": {access("groups: [g]", "x/a/read", "g: [A], h: [B]"), access("groups: [h]", "x/a/read", "g: [C], h: [A]"),
			access("disabled: true", "x/a/read", "ci: [B]"), access("", "x/a/read, x/a/write", "ci: [C]"),
			access(login("main"), "x/a/delete", "ci: [A]"), access(login("next"), "x/a/action", "ci: [A]")},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.apply(debian(""), false)
			c.publish("1.0.0", "1.1.0", "1.2.0", "1.3.0")
			if len(c.exposures()) == 0 {
				t.Fatal("nothing is observed")
			}
			for i, from := range files {
				for j, to := range files {
					if i == j || testing.Short() && j != i+1 {
						continue
					}
					if name == "versions" { // from one lock to another, a deletion is refused
						c.unlock()
					}
					c.Must(nil, c.plan(from, true).Execute(t.Context()))
					p, err := c.tryPlan(to, true)
					if err != nil {
						if contains(t, err.Error(), "blocked by the lock"); !strings.Contains(from, "locks") || !strings.Contains(to, "locks") {
							t.Errorf("%s to %s: %v", from, to, err)
						}
						continue
					}
					c.checkPrefixes(t, p, (i+j)%2 == 1)
					if again := c.plan(to, true); len(again.Changes) > 0 {
						t.Errorf("%s to %s leaves:\n%s", from, to, describe(again))
					}
				}
			}
		})
	}
}

func (c *cluster) unlock() {
	for _, l := range c.Machine.View().Locks(memservice.Subscription.Scope(), true) {
		request := locksAPI.at(l.Scope + locksPath + "/" + l.Name)
		request.Method = "DELETE"
		c.Must(c.Client.ARM(c.user.t.Context(), request, nil))
	}
}

func TestChannelsHandOverRollbackTargets(t *testing.T) {
	for _, want := range []string{"a: {version: 1.6.0}, b: {version: 1.0.0}, c: {version: 1.5.0}",
		"a: {version: 1.2.0}, b: {version: 1.0.0}, c: {version: 1.5.0}"} {
		for _, reverse := range []bool{false, true} {
			c := newCluster(t)
			c.apply(debian(""), false)
			c.publish("1.0.0", "1.1.0", "1.2.0", "1.3.0", "1.4.0", "1.5.0", "1.6.0")
			for i, name := range []string{"a", "a", "b", "b", "c", "c"} {
				c.Must(c.Client.SetChannel(t.Context(), "prod", "debian", name, v1.ChannelRequest{Version: fmt.Sprintf("1.%d.0", i)},
					client.Precondition{}))
			}
			c.apply(debian("retention: {maxVersions: 1}"), false)
			c.checkPrefixes(t, c.plan(debian("retention: {maxVersions: 1}, channels: {"+want+"}"), false), reverse)
			contains(t, c.export(), "maxVersions: 1")
		}
	}
}

func TestFailedRunKeepsRenamedLock(t *testing.T) {
	c := newCluster(t)
	c.apply(debian("locks: {keep: }"), false)
	p := c.plan(prod("images: {debian: {locks: {hold: }}, other: }"), true)
	c.Must(c.Client.PutImage(t.Context(), v1.Image{Gallery: "prod", Name: "other", OSType: "Linux", OSState: "Generalized",
		HyperVGeneration: "V2", Architecture: "x64", Publisher: "p", Offer: "o", SKU: "s"}, client.Precondition{}))
	contains(t, fmt.Sprint(p.Execute(t.Context())), "someone changed it")
	contains(t, c.export(), "keep: {}", "hold: {}")
}

func TestLockThatTakesOverBlocksDeletions(t *testing.T) {
	c := newCluster(t)
	c.apply(debian("locks: {keep: }, channels: {stable: }"), false)
	c.refuses(debian("locks: {hold: }"), true, `blocked by the lock "hold"`, `takes over from the lock "keep"`)
}
