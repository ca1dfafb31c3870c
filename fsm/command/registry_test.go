package command

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestEveryKindIsDeclaredBesideItsType(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, constant := range regexp.MustCompile(`(Kind\w+) +Kind = (\d+)`).FindAllSubmatch(source, -1) {
			found++
			number, _ := strconv.Atoi(string(constant[2]))
			d, ok := Lookup(Kind(number))
			if !ok {
				t.Errorf("%s: %s is not declared, or its family is missing from defs", file, constant[1])
				continue
			}
			body := reflect.TypeOf(d.body()).Elem().Name()
			if !strings.Contains(string(source), "\ntype "+body+" ") {
				t.Errorf("%s: %s must be in the file of the type %s", file, constant[1], body)
			}
			if !regexp.MustCompile(`declare\[` + body + `, .*", feature\.\w+,`).Match(source) {
				t.Errorf("%s: %s must be declared in this file, with a constant of package feature", file, body)
			}
		}
	}
	if found != len(Defs()) {
		t.Errorf("%d constants for %d kinds", found, len(Defs()))
	}
}

func TestCurrentVersionCoversEveryKindAndField(t *testing.T) {
	for _, d := range Defs() {
		for _, version := range append([]uint32{d.Since}, d.fieldVersions...) {
			if version > CurrentVersion {
				t.Errorf("%s needs cluster version %d: raise CurrentVersion", d.Name, version)
			}
		}
	}
}
