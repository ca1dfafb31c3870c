// Package signature signs and verifies the statement of a version, using Sigstore bundles and ECDSA P-256 keys.
// It is deterministic and does no I/O, so the state machine can use it. docs/reference/formats/signature.md has the formats.
package signature

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// Statement is what a signature covers. Nothing in it depends on the cluster, the region or the output format.
type Statement struct {
	Name  string // GALLERY/IMAGE/VERSION, or GALLERY/@APP/VERSION
	Disks []Disk
	App   *App // nil for an image
}

// Disk is the content of one disk.
type Disk struct {
	LUN  int // -1 for the OS disk
	Size int64
	Root string // of the manifest, in hexadecimal
}

// App is everything besides its files that decides what an application runs on a machine.
type App struct {
	Install, Update, Remove string
	PackageFile, ConfigFile string
	Rerun                   bool
	Actions                 []Action
}

// Action is a custom action of an application.
type Action struct {
	Name, Script string
	Parameters   []Parameter
}

// Parameter is an input of an Action.
type Parameter struct {
	Name     string
	Default  string `json:"defaultValue"` // as in ARM
	Required bool
}

// Bytes returns the text that is signed. The format is frozen: any change invalidates existing signatures.
// It fails if a name or root could be mistaken for other fields.
func (s Statement) Bytes() ([]byte, error) {
	parts := strings.Split(s.Name, "/")
	unprintable := func(r rune) bool { return r <= ' ' || r > '~' }
	if len(parts) != 3 || slices.Contains(parts, "") || strings.ContainsFunc(s.Name, unprintable) {
		return nil, fmt.Errorf("the name %.200q must have the form GALLERY/IMAGE/VERSION", s.Name)
	}
	if len(s.Disks) == 0 {
		return nil, fmt.Errorf("%s has no disks", s.Name)
	}
	out := fmt.Appendf(nil, "loggia-version-statement 1\nname %s\n", strings.ToLower(s.Name))
	for _, d := range slices.SortedStableFunc(slices.Values(s.Disks), func(a, b Disk) int { return cmp.Compare(a.LUN, b.LUN) }) {
		if len(d.Root) != 2*sha256.Size || strings.Trim(d.Root, "0123456789abcdef") != "" {
			return nil, fmt.Errorf("the manifest root %.80q must be 64 lowercase hexadecimal digits", d.Root)
		}
		lun := fmt.Sprint(d.LUN)
		if d.LUN == -1 {
			lun = "os"
		}
		out = fmt.Appendf(out, "disk %s %d %s\n", lun, d.Size, d.Root)
	}
	if s.App != nil {
		out = s.App.appendTo(out)
	}
	return out, nil
}

func (a *App) appendTo(out []byte) []byte {
	hash := func(text string) [sha256.Size]byte { return sha256.Sum256([]byte(text)) }
	out = fmt.Appendf(out, "install %x\nupdate %x\nremove %x\n", hash(a.Install), hash(a.Update), hash(a.Remove))
	out = fmt.Appendf(out, "package-file %x\nconfig-file %x\nrerun %t\n", hash(a.PackageFile), hash(a.ConfigFile), a.Rerun)
	for _, action := range a.Actions {
		out = fmt.Appendf(out, "action %x %x\n", hash(action.Name), hash(action.Script))
		for _, p := range action.Parameters {
			out = fmt.Appendf(out, "parameter %x %x %t\n", hash(p.Name), hash(p.Default), p.Required)
		}
	}
	return out
}
