package root

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// topicsReference lists the pages that the manual's index links to. The text of a line describes its page if it has only one.
func topicsReference(t *testing.T) string {
	index, err := os.ReadFile(filepath.Join(moduleRoot, "docs", "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, forUsers, _ := strings.Cut(string(index), "\n## ")
	forUsers, _, _ = strings.Cut(forUsers, "\n## Development")
	link := regexp.MustCompile(`\[([^]]+)\]\(([^)#]+\.md)\)`)

	var b strings.Builder
	for line := range strings.Lines(forUsers) {
		subjects := strings.Trim(link.ReplaceAllString(line, ""), "0123456789.:|, \n")
		for _, match := range link.FindAllStringSubmatch(line, -1) {
			fmt.Fprintf(&b, "docs/%s\t%s\t%s\n", match[2], match[1], subjects)
			b.WriteString(headingsOf(t, match[2]))
		}
	}
	return b.String()
}

// headingsOf lists the sections of a page, unless it only lists commands.
func headingsOf(t *testing.T, page string) (lines string) {
	if page == "reference/cli.md" {
		return ""
	}
	text, err := os.ReadFile(filepath.Join(moduleRoot, "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`(?m)^###? (.+)`).FindAllStringSubmatch(string(text), -1) {
		lines += "#\t" + strings.ReplaceAll(match[1], "`", "") + "\n"
	}
	return lines
}

func TestHelpTopics(t *testing.T) {
	for line, wanted := range map[string][]string{
		"help backups":                 {"loggia operator backup", "docs/operations/recovery.md"},
		"help Upgrading":               {"docs/operations/upgrades.md"},
		"help garbage collection":      {"loggia operator gc", "docs/operations/maintenance.md"},
		"help proxmox":                 {"docs/platforms/proxmox.md"},
		"help operator token":          {"loggia operator issue-token  "},
		"help operator giraffes":       {"Available Commands:"},
		"help lost admin token":        {"issue-token", "troubleshooting.md"},
		"help firewall ports":          {"troubleshooting.md"},
		"help out of memory":           {"troubleshooting.md"},
		"help why is replication slow": {"troubleshooting.md"},
		"help store full":              {"docs/operations/stores.md", "A store is full"},
		"help SSO":                     {"docs/operations/oidc.md"},
		"help giraffes":                {`no such topic: "giraffes"`},
	} {
		for _, text := range wanted {
			expectRun(t, line, 0, text)
		}
	}
}
