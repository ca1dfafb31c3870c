package architecture

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"
)

var (
	userPage    = regexp.MustCompile(`^docs/(README|(guide|operations|platforms|reference)/[^/]+)\.md$`)
	goTestName  = regexp.MustCompile(`\bTest[A-Z]\w+`)
	releaseName = regexp.MustCompile(`(?i)\b(?:release|loggia|of|by|under|since|before) (0\.\d+\.0)\b`)
)

// mayNameReleases holds the pages that compare releases.
var mayNameReleases = map[string]bool{"docs/operations/upgrades.md": true, "docs/reference/performance.md": true}

func TestUserPagesDescribeTodaysProduct(t *testing.T) {
	words := 0
	eachTextFile(t, func(_ fs.FS, page, text string) {
		if !userPage.MatchString(page) || page == "docs/reference/cli.md" {
			return
		}
		words += len(strings.Fields(text))
		if name := goTestName.FindString(text); name != "" {
			t.Errorf("%s names the test %s", page, name)
		}
		if match := releaseName.FindStringSubmatch(text); match != nil && !mayNameReleases[page] {
			t.Errorf("%s names the release %s; describe it in the changelog or in upgrades.md", page, match[1])
		}
	})
	if words == 0 || words > 90_000 {
		t.Errorf("the user pages have %d words, and may have 90,000", words)
	}
}
