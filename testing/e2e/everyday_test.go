package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// says runs a command line and checks its exit code, and that its output and messages contain each text.
func (u user) says(t *testing.T, line string, code int, texts ...string) result {
	t.Helper()
	r := u.run(t, strings.Fields(line)...)
	if r.code != code {
		t.Errorf("%s: exit %d, want %d\n%s%s", r.name(), r.code, code, r.out, r.err)
	}
	wantTexts(t, r.out+r.err, texts...)
	return r
}

// TestEverydayCommands covers what the CLI adds to the API: views, suggestions, names, tag edits and recursion.
func TestEverydayCommands(t *testing.T) {
	t.Parallel()
	c := startDev(t, "west,east")
	dir := t.TempDir()
	disk := image(t, filepath.Join(dir, "raw"), 2, 1)
	publish, publishApp := "publish "+disk+" ", "app publish --install setup --remove teardown "+disk+" "
	c.says(t, publish+"prod/db/1.0.0 --regions west,east --sha256 --tag team=data", 0, "created gallery prod", "created image prod/db (Linux")
	if r := c.says(t, publish+"prod/db/2.0.0 --regions west", 0); strings.Contains(r.err, "created") {
		t.Errorf("second publish: %s", r.err)
	}
	c.says(t, publishApp+"prod/agent/1.0.0", 0, "created application prod/@agent")
	login := func(t *testing.T, name string) user {
		return c.with("LOGGIA_TOKEN="+c.ok(t, "token", "create", name, "--principal", name), "LOGGIA_SUBSCRIPTION=")
	}

	t.Run("which version", func(t *testing.T) {
		c.says(t, "channel set prod/db/stable 1.0.0 --regions east", 0)
		c.says(t, "version list prod/db", 0, "west,east east stable (east) never", "west west - never")
		c.says(t, "pull prod/db/latest -o "+filepath.Join(dir, "out"), 0, "prod/db/latest is version 2.0.0")
		c.says(t, "lock create keep prod/db --notes audit", 0)
		c.says(t, "version update prod/db/1.0.0 --end-of-life 2099-01-31", 0)
		v := read[v1.Version](t, c.user, "version", "show", "prod/db/1.0.0")
		c.says(t, "version show prod/db/1.0.0", 0, "Latest in: east", "stable in east", "team=data", v.Disks[0].Root, v.Disks[0].SHA256,
			"keep (CanNotDelete on prod/db): audit", "Encryption: none", "Signatures: none", "End of life: 2099-01-31")
		c.says(t, "lock delete keep --scope prod/db", 0)
		c.says(t, "app list prod", 0, "prod/@agent Linux")
		c.says(t, "app show prod/agent", 0, "Versions: 1.0.0")
		c.says(t, "app show prod/agent/latest", 0, "Install: setup", "Package: 2.0 MiB")
		c.says(t, "retention set prod/db --max-age 1h --keep-used 36h --dry-run", 0, "--max-age 1h --keep-used 1d12h")
	})

	t.Run("suggestions", func(t *testing.T) {
		c.says(t, "version list prod/agent", 3, "did you mean the application prod/@agent?")
		c.says(t, "status prdo/db/1.0.0", 3, "did you mean prod/db/1.0.0?")
		c.says(t, "app show prod/agnet", 3, "did you mean prod/@agent?")
		c.says(t, publish+"prdo/db/1.0.0", 0, "created gallery prdo", "did you mean prod/db?")
		c.says(t, "gallery delete prdo --recursive", 0)
	})

	t.Run("tags", func(t *testing.T) {
		for _, line := range []string{"gallery update prod", "gallery create prod", "gallery create new", "image update prod/db", "image create prod/db",
			"app update prod/agent", "app create prod/agent", "version update prod/db/1.0.0", "resource-group create team"} {
			for _, step := range [][2]string{{"--tag a=1 --add-tag b=2", "map[a:1 b:2]"}, {"--add-tag c=3 --remove-tag a", "map[b:2 c:3]"},
				{"--remove-tag b,c", "map[]"}} {
				got := read[struct{ Tags map[string]string }](t, c.user, strings.Fields(line+" "+step[0])...)
				if fmt.Sprint(got.Tags) != step[1] {
					t.Errorf("%s %s: %v, want %s", line, step[0], got.Tags, step[1])
				}
			}
		}
		c.says(t, "gallery update prod --add-tag a=1 --if-match 1", 5)
		c.says(t, "gallery update prod --add-tag a", 2, "--add-tag", "KEY=VALUE")
		c.says(t, "gallery update prod --remove-tag a=1", 2, "--remove-tag")
	})

	t.Run("names", func(t *testing.T) {
		for _, line := range []string{"acl principal create lead", "acl principal create ci", "acl role assign Owner lead",
			"acl subscription create teamb", "acl tenant create rival", "acl subscription create merger --tenant rival"} {
			c.says(t, line, 0)
		}
		lead, ci := login(t, "lead"), login(t, "ci")
		if r := lead.says(t, "acl role assign Reader ci --scope prod/db", 0, "Reader ci default prod/db"); r.err != "" {
			t.Errorf("an existing scope: %s", r.err)
		}
		ci.says(t, "version show prod/db/1.0.0", 0)
		ci.says(t, "acl role unassign Reader ci --scope prod/db", 4)
		lead.says(t, "acl role unassign Reader ci --scope prod", 3, "not assigned")
		lead.says(t, "acl role unassign Reader ci --scope prod/db", 0)
		ci.says(t, "version show prod/db/1.0.0", 4)
		lead.says(t, "acl role assign Reader ci --scope prdo/db", 0, "does not exist", "did you mean prod/db?")
		lead.says(t, "acl role assign Reader ci -g absent", 0, "does not exist")

		teamb := read[v1.Identity](t, c.user, "whoami", "--subscription", "teamb").Subscription
		lead.says(t, "share add prod --subscription-ids teamb", 0, teamb)
		c.says(t, "share add prod --subscription-ids merger --tenant-ids rival", 0, "(merger)", "(rival)")
		for flag, name := range map[string]string{"--subscription-ids": "merger", "--tenant-ids": "rival"} {
			foreign, absent := lead.says(t, "share add prod "+flag+" "+name, 2), lead.says(t, "share add prod "+flag+" absent", 2)
			if strings.ReplaceAll(foreign.err, name, "absent") != absent.err {
				t.Errorf("another tenant's name can be guessed:\n%s%s", foreign.err, absent.err)
			}
		}
		for _, line := range []string{"share show prod", "acl subscription list", "__complete share add prod --subscription-ids=",
			"__complete share add prod --tenant-ids="} {
			if r := lead.says(t, line, 0); strings.Contains(r.out, "merger") || strings.Contains(r.out, "rival") {
				t.Errorf("%s reveals another tenant's names:\n%s", line, r.out)
			}
		}
		c.says(t, "share reset prod", 0)

		c.says(t, "token create ci", 5, "all rights", "--principal")
		c.says(t, "token create ci --principal ci", 0)
		c.says(t, "token delete ci", 5, "2 tokens")
		c.says(t, "token delete lead", 0)
		lead.says(t, "whoami", 4)
		c.says(t, "token delete lead", 3)
		c.says(t, "acl principal secret remove ci first", 0)
		c.says(t, "acl principal secret remove ci first", 3)
	})

	t.Run("recursive deletion", func(t *testing.T) {
		c.says(t, "gallery delete prod", 5, "--recursive")
		c.says(t, "image delete prod/db", 5, "--recursive")
		for _, obstacle := range [][3]string{
			{"lock create keep prod/db/2.0.0", "keep", "lock delete keep prod/db/2.0.0"},
			{"gallery update prod --soft-delete", "soft delete", "gallery update prod --soft-delete=false"},
			{"version update prod/db/2.0.0 --end-of-life 2099-01-01 --block-deletion-before-end-of-life", "end of life",
				"version update prod/db/2.0.0 --block-deletion-before-end-of-life=false"},
		} {
			c.says(t, obstacle[0], 0)
			c.says(t, "gallery delete prod --recursive", 5, obstacle[1])
			c.says(t, "image delete prod/db --recursive", 5, obstacle[1])
			c.says(t, obstacle[2], 0)
		}
		c.says(t, "share community prod --prefix public --publisher-email a@example.org --publisher-url https://example.org --eula none", 0)
		c.says(t, "gallery delete prod --recursive", 5, "community")
		c.says(t, "share reset prod", 0)
		c.says(t, "acl principal create reader", 0)
		c.says(t, "acl role assign Reader reader --scope prod", 0)
		login(t, "reader").says(t, "gallery delete prod --recursive", 4)
		c.says(t, "gallery delete prod --recursive --dry-run", 0, "1 image, 1 application, 3 versions", "stable")
		c.says(t, "image delete prod/db --recursive", 0)
		c.says(t, "image show prod/db", 3)
		c.says(t, "gallery delete prod --recursive", 0)
		c.says(t, "gallery show prod", 3)
	})
}
