package architecture

import (
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
)

var listOnce = sync.OnceValues(func() (map[string]pkg, error) { return list(".") })

// repository lists our packages. The tests share the result, and must not change it.
func repository(t *testing.T) map[string]pkg {
	t.Helper()
	all, err := listOnce()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 20 {
		t.Fatalf("found %d packages; is this the repository?", len(all))
	}
	return all
}

func TestImportsPointDown(t *testing.T) {
	for _, fault := range check(repository(t)) {
		t.Error(fault)
	}
}

func TestEveryPackageHasAComment(t *testing.T) {
	for _, p := range repository(t) {
		if len(p.GoFiles) > 0 && !strings.HasSuffix(p.Doc, ".") {
			t.Errorf("%s: its comment begins %q; want one sentence", p.relPath(), p.Doc)
		}
	}
}

func TestNamesAreDescriptive(t *testing.T) {
	for _, p := range repository(t) {
		if name := path.Base(p.relPath()); slices.Contains(slices.Concat(vagueNames, reservedNames), name) {
			t.Errorf("%s: no package is called %s: name its subject", p.relPath(), name)
		}
	}
}

func TestModule(t *testing.T) {
	text, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if want := "module " + strings.TrimSuffix(module, "/") + "\n"; !strings.HasPrefix(string(text), want) {
		t.Errorf("go.mod does not begin with %q", want)
	}
}

func TestSources(t *testing.T) {
	for _, p := range repository(t) {
		faults, err := sources(p)
		if err != nil {
			t.Error(err)
		}
		for _, fault := range faults {
			t.Error(fault)
		}
	}
}

func TestNoGoFilesDirectlyInTesting(t *testing.T) {
	entries, err := os.ReadDir("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !e.IsDir() && strings.HasSuffix(e.Name(), ".go") {
			t.Errorf("testing/%s makes a package called testing", e.Name())
		}
	}
}

func TestCheckFinds(t *testing.T) {
	for name, c := range map[string]struct {
		from, imports, want string
	}{
		"upward":           {"transfer/pack", "loggia/fsm/state", "fsm is in a layer above transfer"},
		"no layer":         {"transfer/pack", "loggia/misc", "misc has no layer"},
		"owned":            {"node/service", "github.com/hashicorp/raft", "only cluster/consensus may"},
		"owned below":      {"node/service", "github.com/klauspost/compress/zstd", "only transfer/codec may"},
		"not its namesake": {"node/service", "github.com/hashicorp/raftier", ""},
		"owner":            {"cluster/consensus", "github.com/hashicorp/raft", ""},
		"banned":           {"fsm/machine", "net/http", "no network"},
		"banned deep":      {"fsm/machine", "loggia/internal/leaf", "fsm/machine, through internal/leaf, imports os"},
		"sdk, commands":    {"cmd/loggia/sdk", "loggia/cmd/loggia/internal/pullcmd", "links no command line"},
		"workflow, flags":  {"cmd/loggia/workflow/publish", "github.com/spf13/pflag", "only cmd/loggia/internal may"},
		"workflow, output": {"cmd/loggia/workflow/publish", "loggia/cmd/loggia/internal/output", "without flags"},
		"own rule":         {"transfer/pack", "loggia/gallery", "transfers move content by digest"},
		"testing":          {"gallery", "testing", "for tests only"},
		"rig":              {"node", "loggia/testing/harness/faults", "for tests only"},
		"helper":           {"node", "loggia/blobstore/storetest", "for tests only"},
		"a rig may":        {"testing/harness/faults", "testing", ""},
		"down":             {"node", "loggia/gallery", ""},
	} {
		t.Run(name, func(t *testing.T) {
			all := map[string]pkg{
				"loggia/internal/leaf": {ImportPath: "loggia/internal/leaf", Imports: []string{"os"}},
				module + c.from:        {ImportPath: module + c.from, Imports: []string{c.imports}},
			}
			got := strings.Join(check(all), "\n")
			if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestSourceFinds(t *testing.T) {
	const (
		sleeps = `package p; import ("time"; "testing/synctest"); func TestF(t *testing.T) { synctest.Test(t, func(t *testing.T) { time.Sleep(1) }) }`
		helper = `package p; import ("time"; "testing/synctest"); var _ = synctest.Wait; func wait() { time.Sleep(1) }`
	)
	for name, c := range map[string]struct {
		file, relPath, text, want string
	}{
		"clock":           {"a.go", "fsm/machine", `package p; import "time"; var x = time.Now()`, "time.Now in pure code"},
		"clock, renamed":  {"a.go", "gallery", `package p; import clock "time"; var x = clock.Now`, "time.Now in pure code"},
		"clock elsewhere": {"a.go", "node", `package p; import "time"; var x = time.Now()`, ""},
		"duration":        {"a.go", "fsm", `package p; import "time"; var x = time.Second`, ""},
		"goroutine":       {"a.go", "fsm", `package p; func f() { go f() }`, "a goroutine"},
		"transport":       {"a.go", "node", `package p; import "net/http"; var t = &http.Transport{}`, "use internal/httpclient"},
		"init":            {"a.go", "node", `package p; func init() {}`, "work in init"},
		"sleep":           {"a_test.go", "node", `package p; import "time"; func f() { time.Sleep(1) }`, "wait for a condition"},
		"virtual sleep":   {"a_test.go", "node", sleeps, ""},
		"sleep of helper": {"a_test.go", "node", helper, ""},
		"sleep after it":  {"a_test.go", "node", strings.TrimSuffix(sleeps, "}") + "; time.Sleep(1) }", "wait for a condition"},
		"skip":            {"a_test.go", "node", `package p; func f(t *testing.T) { t.Skip() }`, "a test that skips"},
		"damage by hand":  {"a.go", "node", `package p; var x = r.Reason != gallery.ReasonDamaged`, "View.Standing"},
		"health by hand":  {"a.go", "fsm/state", `package p; var x = near && r.Whole() && !(v.Readable(r))`, "View.Standing"},
		"one fact":        {"a.go", "node", `package p; var x = near && r.Whole() || v.Standing(r) == state.Damaged`, ""},
		"name":            {"util_test.go", "node", `package p`, "names no subject"},
	} {
		t.Run(name, func(t *testing.T) {
			fset := token.NewFileSet()
			f, err := parser.ParseFile(fset, c.file, c.text, 0)
			if err != nil {
				t.Fatal(err)
			}
			got := strings.Join(source(fset, f, c.relPath), "\n")
			if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestRulesAreNotEmpty(t *testing.T) {
	all := repository(t)
	for _, o := range owners {
		for _, relPath := range o.dirs {
			if !slices.ContainsFunc(slices.Collect(maps.Values(all)), func(p pkg) bool { return in(p.relPath(), []string{relPath}) }) {
				t.Errorf("%s belongs to %s, which does not exist", o.library, relPath)
			}
		}
	}
}
