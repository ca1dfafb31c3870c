package measure

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// view is one way to summarize a profile.
type view struct {
	name, unit string
	rows       int
	flags      []string                     // of go tool pprof
	group      func(function string) string // returns the row that a function is attributed to
}

// Heap and blocking are attributed to the innermost Loggia function. Only blocking in the data path counts.
var views = []view{
	{"cpu", "s", 7, []string{"-hide=asyncPreempt"}, work},
	{"heap", "MB", 3, []string{"-inuse_space", "-show=^loggia/"}, packageOf},
	{"block", "s", 3, []string{"-focus=^loggia/transfer/", "-show=^loggia/"}, func(function string) string { return function }},
}

// kinds classifies functions by the work that they do. The first match wins.
var kinds = []struct {
	name      string
	functions *regexp.Regexp
}{
	{"zstd", regexp.MustCompile(`klauspost/compress`)},
	{"SHA-256", regexp.MustCompile(`sha256|^internal/digest\.`)},
	{"cutting", regexp.MustCompile(`^transfer/chunk\.`)},
	{"TLS", regexp.MustCompile(`^crypto/`)},
	{"system calls", regexp.MustCompile(`syscall`)},
	{"memory copies", regexp.MustCompile(`^runtime\.mem(move|clr)`)},
}

func work(function string) string {
	for _, k := range kinds {
		if k.functions.MatchString(function) {
			return k.name
		}
	}
	return packageOf(function)
}

func packageOf(function string) string {
	function, _, _ = strings.Cut(function, "[") // type arguments have packages, too
	last := strings.LastIndex(function, "/") + 1
	name, _, _ := strings.Cut(function[last:], ".")
	return function[:last] + name
}

// PrintProfiles prints the largest entries of cpu.prof, heap.prof and block.prof in dir, one line per profile. It needs
// the go command.
func PrintProfiles(ctx context.Context, out io.Writer, dir string) error {
	for _, v := range views {
		args := slices.Concat([]string{"tool", "pprof", "-top", "-nodefraction=0", "-unit=" + v.unit}, v.flags, []string{filepath.Join(dir, v.name+".prof")})
		top, err := exec.CommandContext(ctx, "go", args...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("go tool pprof: %w: %s", err, top)
		}
		if _, err := fmt.Fprintf(out, "    %-8s %s\n", v.name+" "+v.unit, v.largest(string(top))); err != nil {
			return err
		}
	}
	return nil
}

// largest sums the rows of pprof's -top (flat, flat%, sum%, cum, cum%, function) by group, and lists the largest.
func (v view) largest(top string) string {
	sums := map[string]float64{}
	for line := range strings.Lines(top) {
		f := strings.Fields(line)
		if len(f) < 6 {
			continue
		}
		if flat, err := strconv.ParseFloat(strings.TrimSuffix(f[0], v.unit), 64); err == nil && flat > 0 {
			sums[v.group(strings.TrimPrefix(f[5], "loggia/"))] += flat
		}
	}
	names := slices.SortedFunc(maps.Keys(sums), func(a, b string) int { return cmp.Or(cmp.Compare(sums[b], sums[a]), cmp.Compare(a, b)) })
	var parts []string
	var rest float64
	for i, name := range names {
		if i < v.rows {
			parts = append(parts, fmt.Sprintf("%.2f %s", sums[name], name))
		} else {
			rest += sums[name]
		}
	}
	return strings.Join(append(parts, fmt.Sprintf("%.2f other", rest)), ", ")
}
