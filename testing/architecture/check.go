package architecture

import (
	"fmt"
	"slices"
	"strings"
)

// check returns a sorted list of messages, one for each broken rule.
func check(all map[string]pkg) []string {
	var faults []string
	for _, p := range all {
		if forTests(p.relPath()) {
			continue
		}
		for _, imported := range p.Imports {
			if why := checkLayer(p, imported); why != "" {
				faults = append(faults, fmt.Sprintf("%s imports %s: %s", p.relPath(), imported, why))
			}
			if why := checkOwner(p, imported); why != "" {
				faults = append(faults, fmt.Sprintf("%s imports %s: %s", p.relPath(), imported, why))
			}
			if relPath, ok := strings.CutPrefix(imported, module); in(imported, testOnly) || ok && forTests(relPath) {
				faults = append(faults, fmt.Sprintf("%s imports %s: it is for tests only", p.relPath(), imported))
			}
		}
		faults = append(faults, banned(all, p)...)
	}
	slices.Sort(faults)
	return slices.Compact(faults)
}

// level returns the index of a directory in layers, where 0 is the outermost, or -1.
func level(relPath string) int {
	return slices.IndexFunc(layers, func(dirs []string) bool { return in(relPath, dirs) })
}

// checkLayer returns why an import violates the layering, or "".
func checkLayer(p pkg, imported string) string {
	relPath, ok := strings.CutPrefix(imported, module)
	if !ok || forTests(relPath) {
		return ""
	}
	from, to := level(p.relPath()), level(relPath)
	switch {
	case from < 0:
		return fmt.Sprintf("%s has no layer", p.relPath())
	case to < 0:
		return fmt.Sprintf("%s has no layer", relPath)
	case from > to:
		return fmt.Sprintf("%s is in a layer above %s", top(relPath), top(p.relPath()))
	}
	return ""
}

func top(relPath string) string {
	first, _, _ := strings.Cut(relPath, "/")
	return first
}

// checkOwner returns why the package may not import a library, or "".
func checkOwner(p pkg, imported string) string {
	for _, o := range owners {
		if in(imported, []string{o.library}) && !in(p.relPath(), o.dirs) {
			return fmt.Sprintf("only %s may: %s", strings.Join(o.dirs, ", "), o.reason)
		}
	}
	return ""
}

// banned lists the package's forbidden imports. For deep bans, it includes those of its dependencies.
func banned(all map[string]pkg, p pkg) []string {
	var faults []string
	for _, b := range bans {
		if !in(p.relPath(), b.dirs) {
			continue
		}
		reached := []pkg{p}
		if b.deep {
			reached = reach(all, p)
		}
		for _, q := range reached {
			for _, imported := range q.Imports {
				if in(imported, b.packages) {
					faults = append(faults, fmt.Sprintf("%s%s imports %s: %s", p.relPath(), through(p, q), imported, b.reason))
				}
			}
		}
	}
	return faults
}

func through(p, q pkg) string {
	if p.ImportPath == q.ImportPath {
		return ""
	}
	return ", through " + q.relPath() + ","
}
