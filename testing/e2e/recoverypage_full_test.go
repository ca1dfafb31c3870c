//go:build full

package e2e

import (
	"fmt"
	"strings"
	"testing"

	v1 "loggia/api/v1"
)

// TestRecoveryPage has a drill, loses the quorum, and then loses all nodes.
func TestRecoveryPage(t *testing.T) {
	t.Parallel()
	in := installByGuide(t, loggia)
	page, guide := readManualPage(t, "operations/recovery.md"), readManualPage(t, "guide/03-installation.md")
	in.followDrill(page)
	in.release("2.0.0")

	in.lose(t, "east")
	in.lose(t, "south")
	in.daemons["west"].stop(t)
	wantTexts(t, in.on("west", page.take("--lost west,north", "west,north", "east,south")), "nothing was changed")
	in.on("west", page.take("--lost west,north", "west,north", "east,south --yes"))
	in.restart("west")
	in.rejoin(guide)
	in.takeOver(page)
	in.on("west", page.take("downloads resume")+page.take("expiry resume"))
	in.release("3.0.0")

	in.on("west", "loggia operator backup /backup/loggia-2026-12-23")
	in.release("4.0.0")
	in.ok(t, "channel", "set", "golden/debian/beta", "4.0.0")
	in.awaitText(t, "beta", "rescue", "list", "--config", in.conf["west"])
	for _, region := range []string{"south", "east", "west"} {
		in.lose(t, region)
	}
	in.on("west", page.take("/backup/loggia-2026-12-23 --config"))
	in.restart("west")
	in.rejoin(guide)
	in.balanced().ok(t, "version", "revoke", "golden/debian/3.0.0", "--reason", "unsafe")
	awaitText(t, in.agent.log, "downloads are held")
	same(t, in.file("images/debian-stable.raw"), in.disks["golden/debian/4.0.0"])
	wantTexts(t, in.takeOver(page), "golden/debian/4.0.0")
	in.on("west", page.take("downloads resume")+page.take("expiry resume"))
	in.awaitHost("4.0.0")
	in.balanced().says(t, "pull golden/debian/3.0.0 -o -", 5, "unsafe")
	in.balanced().ok(t, "version", "revoke", "golden/debian/3.0.0", "--undo")
	in.release("5.0.0")
	in.checkHealthy()
}

func (in *installation) followDrill(page *manualPage) {
	t, address, production := in.t, port(in.t), in.shell
	defer func() { in.shell = production }()
	in.on("west", page.take("operator gc off"))
	config := writeIn(t, in.work, "drill.yaml", fmt.Sprintf("data: %s/drill\nregion: west\nlisten: %s\ngossip: {listen: '%s'}\n"+
		"stores: [{name: main, kind: filesystem, path: %[1]s/drill-store}]\n", in.home("west"), address, port(t)))
	in.on("west", page.take("restore drill.backup", "loggia server", "#"))
	drill := start(t, in.file("drill.log"), "server", "--config", config)
	in.on("west", "until curl -fsS --cacert first.crt https://"+address+"/readyz; do sleep 1; done")
	in.on("west", page.take("drill.raw", "drill.example.org:7443", address, "base/", "golden/"))
	same(t, in.file("drill.raw"), in.disks["golden/debian/1.0.0"])
	drill.stop(t)
}

// takeOver follows the first step of "After a recovery".
func (in *installation) takeOver(page *manualPage) string {
	eventually(in.t, "every store to be read", func() error {
		if unread := read[v1.LaterChanges](in.t, in.shell, "operator", "takeover").Unread; len(unread) > 0 {
			return fmt.Errorf("%+v", unread)
		}
		return nil
	})
	return in.on("west", page.take("takeover --apply"))
}

// getStoreBack follows "Get a store back" for several voters.
func (in *installation) getStoreBack(page *manualPage, region string) {
	commands := strings.Split(page.take("now.backup"), "\n")
	in.on("west", commands[0])
	for _, region := range in.regions {
		in.daemons[region].stop(in.t)
		in.on(region, commands[1])
	}
	in.on("west", commands[2])
	for _, region := range in.regions {
		in.on(region, "mkdir -p -m 700 /var/lib/loggia")
	}
	in.restart("west")
	in.rejoin(readManualPage(in.t, "guide/03-installation.md"))
	in.on("west", "loggia verify --region "+region)
	in.takeOver(page)
	in.on("west", page.take("expiry resume"))
}
