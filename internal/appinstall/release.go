// Package appinstall installs, updates and removes VM applications on the local machine and records their state.
package appinstall

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"loggia/internal/digest"
)

// Errors of an Agent, apart from *ScriptError.
var (
	ErrInvalid      = errors.New("invalid")
	ErrNotInstalled = errors.New("not installed on this machine")
)

const (
	maxFileName     = 255
	parameterPrefix = "CustomAction_"
)

// Release is one version of an application.
type Release struct {
	Version string `json:"version"`
	Package File   `json:"package"`
	Config  File   `json:"config,omitzero"`
	Install string `json:"install"`
	Update  string `json:"update,omitempty"`
	Remove  string `json:"remove"`
	// Rerun repeats a script that a reboot interrupted. Otherwise that script counts as successful.
	Rerun         bool                    `json:"rerunAfterReboot,omitempty"`
	CustomActions map[string]CustomAction `json:"customActions,omitempty"` // by lower-case name
}

// File is a download of a release.
type File struct {
	Name string `json:"name"`
	Root string `json:"root"` // identifies the content
}

// CustomAction is a script that runs on request.
type CustomAction struct {
	Script   string            `json:"script"`
	Defaults map[string]string `json:"defaults,omitempty"` // has every parameter
	Required []string          `json:"required,omitempty"`
}

// id identifies what is immutable in a release, and names its directory.
func (r *Release) id() string {
	if r == nil {
		return ""
	}
	return digest.Of(fmt.Appendf(nil, "%q", []any{r.Version, r.Package, r.Config, r.Install, r.Update, r.Remove})).Short()
}

func (r *Release) files() []File {
	if r.Config == (File{}) {
		return []File{r.Package}
	}
	return []File{r.Package, r.Config}
}

// FileNames applies Azure's defaults to the file names of an application.
func FileNames(app, packageName, configName string) (string, string) {
	return cmp.Or(packageName, app), cmp.Or(configName, app+"_config")
}

// CheckFileName accepts only a name that stays inside its directory.
func CheckFileName(name string) error {
	if !filepath.IsLocal(name) || name == "." || len(name) > maxFileName || strings.ContainsAny(name, `/\`) ||
		strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("%w file name %.100q: must be a name of at most %d bytes, without a directory", ErrInvalid, name, maxFileName)
	}
	return nil
}

func (r *Release) validate() error {
	for _, f := range r.files() {
		if err := CheckFileName(f.Name); err != nil {
			return fmt.Errorf("%w; publish a version with another name", err)
		}
	}
	if strings.EqualFold(r.Package.Name, r.Config.Name) {
		return fmt.Errorf("%w file name %q: package and configuration need different names", ErrInvalid, r.Config.Name)
	}
	return nil
}

// environment returns each parameter as CustomAction_NAME=VALUE, as Azure passes it, and as NAME=VALUE unless
// that would replace a variable that the script inherits.
func (a CustomAction) environment(given map[string]string) ([]string, error) {
	for name := range given {
		if _, ok := a.Defaults[name]; !ok {
			return nil, fmt.Errorf("%w parameter %q: the action takes %q", ErrInvalid, name, slices.Sorted(maps.Keys(a.Defaults)))
		}
	}
	var env []string
	for name, value := range a.Defaults {
		if override, ok := given[name]; ok {
			value = override
		} else if value == "" && slices.Contains(a.Required, name) {
			return nil, fmt.Errorf("%w parameters: %q is required", ErrInvalid, name)
		}
		if name == "" || strings.ContainsAny(name, "=\x00") {
			return nil, fmt.Errorf("%w parameter name %.64q: must not be empty or contain '='; "+
				"publish the action with another name", ErrInvalid, name)
		}
		env = append(env, parameterPrefix+name+"="+value)
		if _, inherited := os.LookupEnv(name); !inherited && !strings.HasPrefix(name, parameterPrefix) && !shellVariable(name) {
			env = append(env, name+"="+value)
		}
	}
	return env, nil
}

// shellVariable reports whether a variable decides which code a shell runs, even where it is not inherited.
func shellVariable(name string) bool {
	return slices.Contains([]string{"PATH", "PWD", "BASH_ENV"}, name) || strings.HasPrefix(name, "LD_")
}
