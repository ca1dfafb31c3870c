package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// results counts how often a test, or a package outside its tests, has passed and failed.
type results struct{ passed, failed int }

// count records one result. A skipped test counts as failed, because tests never skip.
func (r *report) count(k key, passed bool) {
	c := r.results[k]
	if passed {
		c.passed++
	} else {
		c.failed++
	}
	r.results[k] = c
}

// unstable returns a line for each test that has both passed and failed, the most frequent failure first.
func (r *report) unstable() (lines []string) {
	keys := slices.SortedFunc(maps.Keys(r.results), func(a, b key) int {
		return cmp.Or(r.results[b].failed-r.results[a].failed, cmp.Compare(a.pkg, b.pkg), cmp.Compare(a.test, b.test))
	})
	for _, k := range keys {
		if c := r.results[k]; c.passed > 0 && c.failed > 0 {
			name := strings.TrimSpace(k.pkg + " " + k.test)
			lines = append(lines, fmt.Sprintf("flaky %s: failed %d of %d runs", name, c.failed, c.passed+c.failed))
		}
	}
	return lines
}
