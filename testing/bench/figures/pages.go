package main

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"text/template"
)

const chartPath = "docs/figures/performance.svg"

// pages hold blocks that the template of the same name in blocks.tmpl fills.
var pages = []string{
	"README.md", "docs/reference/performance.md", "docs/operations/sizing.md", "docs/development/benchmarks.md",
	"testing/bench/LARGE.md",
}

//go:embed blocks.tmpl
var blockTemplates string

const blockStart, blockEnd = "<!-- make figures: ", "<!-- end of figures -->"

var block = regexp.MustCompile(`(?s)` + blockStart + `([\w-]+) -->.*?` + blockEnd)

// generate returns the new contents of the pages and of the chart, by path.
func generate(repository fs.FS) (map[string]string, error) {
	all := stored{}
	for _, m := range measurements {
		r, err := load(repository, m.name)
		if errors.Is(err, fs.ErrNotExist) { // an error only if a block needs it
			continue
		} else if err != nil {
			return nil, err
		}
		all[m.name] = r
	}
	list := func(items ...string) []string { return items }
	templates, err := template.New("blocks").Funcs(template.FuncMap{"list": list, "split": strings.Split}).Parse(blockTemplates)
	if err != nil {
		return nil, err
	}

	files := map[string]string{}
	for _, path := range pages {
		page, err := fs.ReadFile(repository, path)
		if err != nil {
			return nil, err
		}
		if files[path], err = fillBlocks(string(page), templates, all); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	files[chartPath], err = drawChart(all)
	return files, err
}

func fillBlocks(page string, templates *template.Template, all stored) (string, error) {
	if len(block.FindAllString(page, -1)) != strings.Count(page, blockStart) {
		return "", fmt.Errorf("each block needs a name and its own line %s", blockEnd)
	}
	var errs []error
	page = block.ReplaceAllStringFunc(page, func(old string) string {
		name := block.FindStringSubmatch(old)[1]
		var text strings.Builder
		errs = append(errs, templates.ExecuteTemplate(&text, name, all))
		return fmt.Sprintf("%s%s -->\n\n%s\n\n%s", blockStart, name, strings.TrimSpace(text.String()), blockEnd)
	})
	return page, errors.Join(errs...)
}
