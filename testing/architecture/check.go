package architecture

import (
	"fmt"
	"slices"
	"strings"
)

// check returns a sentence for each broken rule, sorted.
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

// level returns a room's place in layers, 0 outermost, or -1.
func level(relPath string) int {
	return slices.IndexFunc(layers, func(dirs []string) bool { return in(relPath, dirs) })
}

// checkLayer says what is wrong with an import's direction.
func checkLayer(p pkg, imported string) string {
	relPath, ok := strings.CutPrefix(imported, module)
	if !ok || forTests(relPath) {
		return ""
	}
	from, to := level(p.relPath()), level(relPath)
	switch {
	case from < 0:
		return fmt.Sprintf("room %s has no layer", p.relPath())
	case to < 0:
		return fmt.Sprintf("room %s has no layer", relPath)
	case from > to:
		return fmt.Sprintf("%s stands above %s", top(relPath), top(p.relPath()))
	}
	return ""
}

func top(relPath string) string {
	first, _, _ := strings.Cut(relPath, "/")
	return first
}

// checkOwner says why a library is not for the package.
func checkOwner(p pkg, imported string) string {
	for _, o := range owners {
		if in(imported, []string{o.library}) && !in(p.relPath(), o.dirs) {
			return fmt.Sprintf("only %s may: %s", strings.Join(o.dirs, ", "), o.reason)
		}
	}
	return ""
}

// banned lists what the package, or for deep bans one that it reaches, may not import.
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
