package architecture

import (
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	markdownCode    = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")
	markdownLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	markdownHeading = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	notInAnchor     = regexp.MustCompile(`[^\pL\pN _-]`)
)

func TestRelativeMarkdownLinks(t *testing.T) {
	module, checked := os.DirFS("../.."), 0
	err := fs.WalkDir(module, ".", func(page string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name() == "node_modules" || page != "." && entry.Name()[0] == '.'):
			return fs.SkipDir
		case path.Ext(page) != ".md":
			return nil
		}
		text, err := fs.ReadFile(module, page)
		for _, match := range markdownLink.FindAllStringSubmatch(markdownCode.ReplaceAllString(string(text), ""), -1) {
			checked++
			if link, err := url.Parse(match[1]); err != nil || !link.IsAbs() && !linkResolves(module, page, link) {
				t.Errorf("%s: broken link %s", page, match[1])
			}
		}
		return err
	})
	if err != nil || checked == 0 {
		t.Fatalf("checked %d links: %v", checked, err)
	}
}

func linkResolves(module fs.FS, page string, link *url.URL) bool {
	if link.Path != "" {
		page = path.Join(path.Dir(page), link.Path)
	}
	if link.Fragment == "" || path.Ext(page) != ".md" {
		_, err := fs.Stat(module, page)
		return err == nil
	}
	text, err := fs.ReadFile(module, page)
	if err != nil {
		return false
	}
	for _, heading := range markdownHeading.FindAllStringSubmatch(string(text), -1) {
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading[1]), ""), " ", "-") == link.Fragment {
			return true
		}
	}
	return false
}
