package apply

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func isDestructive(p *Plan) bool {
	return slices.ContainsFunc(p.Changes, func(c *Change) bool { return c.Destructive })
}

func TestOmissionKeepsPrincipalDisabled(t *testing.T) {
	c := newCluster(t)
	c.apply("principals: {ci: {disabled: true}}", false)
	for _, file := range []string{"principals: {ci: }", "principals: {ci: {disabled: }}"} {
		contains(t, describe(c.plan(file, false)), "principal ci: it stays disabled", "!update")
		contains(t, describe(c.plan(file, true)), "principal ci: it stays disabled", "!update")
	}
	c.apply("principals: {ci: {disabled: false}}", false)
	contains(t, c.export(), "!disabled")
}

func TestOnlyAnOmittedListKeepsGroups(t *testing.T) {
	c := newCluster(t)
	alice := func(keys string) string {
		return "principals: {a: {kind: Group}, b: {kind: Group}, alice: {kind: User, " + keys + "}}\n"
	}
	c.apply(alice("groups: [a, b]"), false)
	for _, file := range []string{alice(""), alice("groups: ")} {
		contains(t, describe(c.plan(file, false)), "a, b, which the file omits", "!update")
		contains(t, describe(c.plan(file, true)), "it leaves a", "it leaves b")
	}
	if p := c.apply(alice("groups: [a]"), false); !isDestructive(p) {
		t.Error(describe(p))
	}
	contains(t, c.export(), "groups: [a]")
	c.apply(alice("groups: []"), false)
	contains(t, c.export(), "!groups")
}

func TestGalleryExportListsGroupsOnlyIfOneHasARole(t *testing.T) {
	c := newCluster(t)
	c.apply("principals: {top: {kind: Group}, a: {kind: Group, groups: [top]}, b: {kind: Group}, ci: {groups: [a, b]}}", false)
	c.apply(prod("assignments: {ci: [Reader]}"), false)
	contains(t, c.export("prod"), "!groups:", "!kind: Group")
	contains(t, describe(c.plan(c.export("prod"), true)), "!update", "!stays")
	c.apply(prod("assignments: {top: [Reader]}"), false)
	contains(t, c.export("prod"), "groups: [a, b]", "groups: [top]")
	contains(t, describe(c.plan(c.export("prod"), true)), "!update")
	_, err := Load([]string{"-"}, strings.NewReader("principals: {ci: {groups: [], keepMemberships: true}}"))
	contains(t, fmt.Sprint(err), "excludes groups")
}

func TestOmittedProtectionsAreDestructive(t *testing.T) {
	c := newFurnishedCluster(t)
	file := everything(t, c)
	c.apply(strings.Replace(file, "level: ReadOnly", "level: CanNotDelete", 1), false)
	file = c.export()
	for key, want := range map[string]bool{"softDelete": true, "softDeleteDays": true, "maxStale": true, "autoRotate": true,
		"key": true, "audience": true, "caCert": true, "jwks": true, "notActions": true, "notDataActions": true,
		"assignableScopes": true, "requiredKey": true, "keyring": true, "keep": true, "keepUsed": true,
		"requiredChannel": true, "keepReleased": true,
		"requireEncryption": true, "retention": false, "releaseNoteUri": false} {
		var kept []string
		depth := -1 // of the key whose value is being dropped
		for line := range strings.Lines(file) {
			text := strings.TrimLeft(line, " ")
			switch indent := len(line) - len(text); {
			case depth >= 0 && (indent > depth || text == "\n"):
			case strings.HasPrefix(text, key+":") && text != "keep: {}\n":
				depth = indent
			default:
				kept, depth = append(kept, line), -1
			}
		}
		p := c.plan(strings.Join(kept, ""), false)
		named := slices.ContainsFunc(p.Changes, func(c *Change) bool { return slices.Contains(c.RemovesProtections, key) })
		if len(p.Changes) == 0 || isDestructive(p) != want || named != want {
			t.Errorf("without %s, destructive is not %v:\n%s", key, want, describe(p))
		}
	}
}

func TestRolesOutsideGalleriesAreReported(t *testing.T) {
	c := newCluster(t)
	c.apply(`principals: {bob: , eve: }
assignments: {bob: [Owner], eve: [Reader]}
clusterAssignments: {bob: [Reader]}
resourceGroups: {mine: {assignments: {bob: [Contributor]}}, theirs: {assignments: {bob: [Owner]}}}
encryptionSets: {k: {assignments: {bob: [Reader]}}}`, false)
	for _, prune := range []bool{false, true} {
		contains(t, describe(c.plan("assignments: {eve: [Reader]}\nresourceGroups: {mine: }\nencryptionSets: {k: }", prune)),
			"the subscription that are not declared and still apply: Owner for bob;", "on the cluster", "resource group mine",
			"encryption set k", "!theirs", "!eve", "!delete")
	}
}

func TestExportNamesItsSubscription(t *testing.T) {
	c := newCluster(t)
	sub := c.AddTenant("research")
	owner := c.connect(c.As("research", "Owner", sub.Scope()), "")
	owner.apply(prod(""), false)
	contains(t, owner.export("prod"), "subscription: "+string(sub))
	contains(t, c.connect(c.Operator, "research").export(), "subscription: research")
	contains(t, c.export(), "!subscription:")
}

func TestRevertAfterRevocation(t *testing.T) {
	c, ctx := newCluster(t), t.Context()
	stable := func(version string) string { return debian("channels: {stable: {version: " + version + "}}") }
	c.apply(debian(""), false)
	c.publish("1.0.0", "1.1.0")
	c.apply(stable("1.0.0"), false)
	c.apply(stable("1.1.0"), false)
	c.Must(c.Client.RevokeVersion(ctx, "prod", "debian", "1.1.0", "bad"))
	contains(t, describe(c.plan(c.export(), true)), "!update")
	contains(t, describe(c.apply(stable("1.0.0"), false)), "behind the revoked 1.1.0")
	if top := c.Machine.View().AllChannels()[0].Default[0].Version.String(); top != "1.0.0" {
		t.Errorf("undoing the revocation would bring back %s", top)
	}
}

func TestPruneWarnsOfFollowers(t *testing.T) {
	c := newCluster(t)
	c.apply(debian(""), false)
	c.publish("1.0.0")
	c.apply(debian("channels: {stable: {version: 1.0.0}, unused: }"), false)
	c.Must(c.Client.AddHost(t.Context(), v1.HostRequest{Name: "h", Scope: []string{"prod/debian"}}))
	contains(t, describe(c.plan(debian(""), true)), "it serves 1.0.0", "!hosts that follow")
	c.Apply(&command.HostReports{Changes: []command.HostChange{{Host: slices.Collect(c.Machine.View().Hosts(memservice.Subscription))[0].ID,
		Contact: time.Now(), Report: &command.HostReport{Agent: gallery.HostAgent{Region: "north"},
			Images: []gallery.HostImage{{Follow: "prod/debian/stable", Driver: "directory"}}}}}})
	contains(t, describe(c.plan(debian(""), true)), "hosts that follow it: 1; see loggia host list prod/debian/stable",
		"!list prod/debian/unused")
}

func TestDoubtfulInputIsReported(t *testing.T) {
	c, dir := newCluster(t), t.TempDir()
	c.Must(nil, os.WriteFile(filepath.Join(dir, "prod.yaml"), []byte(debian("retention: {maxVersions: 010}")), 0o600))
	c.Must(nil, os.WriteFile(filepath.Join(dir, "truncated.yaml"), nil, 0o600))
	c.Must(nil, os.Symlink("missing", filepath.Join(dir, "images")))
	plan := func(prune bool) (*Plan, error) {
		d, err := Load([]string{dir}, nil)
		c.Must(nil, err)
		return NewPlan(t.Context(), c.Options, d, prune)
	}
	p, err := plan(false)
	c.Must(nil, err)
	contains(t, describe(p), "(default) -> 10", "010 is read as 10", "images is skipped", "truncated.yaml declares nothing")
	_, err = plan(true)
	contains(t, fmt.Sprint(err), "images is a link whose target cannot be read")
}

func TestTooManyResources(t *testing.T) {
	var file strings.Builder
	file.WriteString("assignments:\n  p: &roles [r0")
	for i := 1; i < 1000; i++ {
		fmt.Fprintf(&file, ", r%d", i)
	}
	file.WriteString("]\n")
	for i := range maxResources / 1000 {
		fmt.Fprintf(&file, "  p%d: *roles\n", i)
	}
	_, err := Load([]string{"-"}, strings.NewReader(file.String()))
	contains(t, fmt.Sprint(err), "more than 200000 resources")
}
