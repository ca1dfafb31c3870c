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
		}
	}
	return b.String()
}

func TestHelpTopics(t *testing.T) {
	for line, wanted := range map[string][]string{
		"help backups":            {"loggia operator backup", "docs/operations/recovery.md"},
		"help Upgrading":          {"docs/operations/upgrades.md"},
		"help garbage collection": {"loggia operator collect", "docs/operations/maintenance.md"},
		"help proxmox":            {"docs/platforms/proxmox.md"},
		"help giraffes":           {`no such topic: "giraffes"`},
	} {
		for _, text := range wanted {
			expectRun(t, line, 0, text)
		}
	}
}
