package web

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	docComment = regexp.MustCompile(`(?s)/\*\*.*?\*/`) // its imports are only types
	importPath = regexp.MustCompile(`\b(?:from |import |import\()'(\.[^']*)'`)
)

// The test follows static and dynamic imports, starting at the console's entry point.
func TestModulesHaveNoImportCycle(t *testing.T) {
	visited := map[string]bool{}
	var visit func(module string, importers []string)
	visit = func(module string, importers []string) {
		if i := slices.Index(importers, module); i >= 0 {
			t.Errorf("import cycle: %s -> %s", strings.Join(importers[i:], " -> "), module)
		}
		if visited[module] {
			return
		}
		visited[module] = true
		source, err := Files.ReadFile(module)
		if err != nil {
			t.Fatalf("imported through %v: %v", importers, err)
		}
		for _, match := range importPath.FindAllSubmatch(docComment.ReplaceAll(source, nil), -1) {
			visit(path.Join(path.Dir(module), string(match[1])), append(importers, module))
		}
	}
	visit("static/app.js", nil)

	modules, _ := fs.Glob(Files, "static/*/*.js")
	for _, module := range modules {
		if !visited[module] {
			t.Errorf("nothing imports %s", module)
		}
	}
}
