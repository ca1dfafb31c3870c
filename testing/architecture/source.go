package architecture

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// clock lists the functions of package time that read the clock or wait.
var clock = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}

// source returns a message for each rule that a file breaks.
func source(fset *token.FileSet, f *ast.File, relPath string) []string {
	name := filepath.Base(fset.Position(f.Package).Filename)
	s := scan{fset: fset, file: relPath + "/" + name, test: strings.HasSuffix(name, "_test.go")}
	s.shipped = !s.test && !forTests(relPath)
	s.pure = s.shipped && in(relPath, []string{"fsm", "gallery"})
	s.time = imported(f, "time")
	s.synctest = imported(f, "testing/synctest")
	if slices.Contains(vagueNames, strings.TrimSuffix(strings.TrimSuffix(name, ".go"), "_test")) {
		s.fault(f.Package, "the file's name names no subject")
	}
	ast.Walk(&s, f)
	if s.shipped && in(relPath, []string{"fsm", "node"}) && !slices.Contains(standingFiles, s.file) {
		ast.Inspect(f, s.standing)
	}
	return s.faults
}

// imported returns the name under which a file imports a package, or "".
func imported(f *ast.File, path string) string {
	for _, spec := range f.Imports {
		if got, err := strconv.Unquote(spec.Path.Value); err != nil || got != path {
			continue
		}
		if spec.Name != nil {
			return spec.Name.Name
		}
		return filepath.Base(path)
	}
	return ""
}

// scan looks for calls that a package may not make.
type scan struct {
	fset                *token.FileSet
	file                string // for messages
	test, shipped, pure bool
	time, synctest      string // the names of these packages
	bubble              bool   // inside a call of synctest.Test, or in a helper that may run in one
	faults              []string
}

func (s *scan) fault(pos token.Pos, what string) {
	s.faults = append(s.faults, fmt.Sprintf("%s:%d: %s", s.file, s.fset.Position(pos).Line, what))
}

// Visit implements ast.Visitor.
func (s *scan) Visit(n ast.Node) ast.Visitor {
	switch n := n.(type) {
	case *ast.GoStmt:
		if s.pure {
			s.fault(n.Pos(), "a goroutine in pure code")
		}
	case *ast.FuncDecl:
		if s.shipped && n.Recv == nil && n.Name.Name == "init" {
			s.fault(n.Pos(), "work in init")
		}
		// In a file that imports synctest, any function but a test may be a helper that runs inside a bubble.
		s.bubble = s.synctest != "" && !isTest(n)
	case *ast.CompositeLit:
		sel, ok := n.Type.(*ast.SelectorExpr)
		if ok && s.shipped && s.of(sel, "http") && sel.Sel.Name == "Transport" && s.file != "internal/httpclient/transport.go" {
			s.fault(n.Pos(), "an http.Transport literal: use internal/httpclient")
		}
	case *ast.SelectorExpr:
		s.selector(n)
	case *ast.CallExpr:
		if sel, ok := n.Fun.(*ast.SelectorExpr); ok && s.of(sel, s.synctest) && sel.Sel.Name == "Test" {
			defer func(was bool) { s.bubble = was }(s.bubble)
			s.bubble = true
			for _, arg := range n.Args {
				ast.Walk(s, arg)
			}
			return nil
		}
	}
	return s
}

// isTest reports whether go test calls the function.
func isTest(f *ast.FuncDecl) bool {
	return f.Recv == nil && slices.ContainsFunc([]string{"Test", "Benchmark", "Fuzz"}, func(kind string) bool {
		return strings.HasPrefix(f.Name.Name, kind)
	})
}

// of reports whether the selector refers to the package imported as name.
func (s *scan) of(sel *ast.SelectorExpr, name string) bool {
	id, ok := sel.X.(*ast.Ident)
	return ok && name != "" && id.Name == name
}

func (s *scan) selector(sel *ast.SelectorExpr) {
	switch {
	case s.of(sel, s.time) && s.pure && slices.Contains(clock, sel.Sel.Name):
		s.fault(sel.Pos(), "time."+sel.Sel.Name+" in pure code: time comes in the command")
	case s.of(sel, s.time) && s.test && !s.bubble && sel.Sel.Name == "Sleep":
		s.fault(sel.Pos(), "time.Sleep in a test, outside synctest.Test: wait for a condition")
	case s.test && slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, sel.Sel.Name) && (s.of(sel, "t") || s.of(sel, "f") || s.of(sel, "b")):
		s.fault(sel.Pos(), "a test that skips: it must fail for want of a server or a right")
	}
}

// sources returns the broken rules in all files of a package, its tests included.
func sources(p pkg) ([]string, error) {
	var faults []string
	for _, name := range slices.Concat(p.GoFiles, p.TestGoFiles, p.XTestGoFiles) {
		fset := token.NewFileSet()
		f, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		faults = append(faults, source(fset, f, p.relPath())...)
	}
	return faults, nil
}
