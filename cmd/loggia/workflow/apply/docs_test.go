package apply

import (
	"os"
	"strings"
	"testing"
)

func TestReferenceExample(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/gallery-file.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(page), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	newCluster(t).apply(strings.NewReplacer("west", "north", "east", "south").Replace(example), false)
}
