package appinstall

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"loggia/internal/atomicfile"
)

// The states of a script.
const (
	Unfinished = "Unfinished" // running, or interrupted by a shutdown
	Succeeded  = "Succeeded"
	Failed     = "Failed"
)

// The actions that change what is installed.
const (
	actionInstall = "install"
	actionUpdate  = "update"
	actionRemove  = "remove"
)

const stateFile = "state.json"

// Record is the stored state of an application.
type Record struct {
	Name      string   `json:"name"` // GALLERY/APP
	Installed *Release `json:"installed,omitempty"`
	Last      Attempt  `json:"last"`
}

// Attempt is the most recent install, update or remove script.
type Attempt struct {
	Action   string    `json:"action"`
	Release  *Release  `json:"release"`
	State    string    `json:"state"`
	Started  time.Time `json:"started"`
	BootID   string    `json:"bootId"`
	Reruns   int       `json:"reruns,omitempty"`
	ExitCode int       `json:"exitCode,omitempty"`
	Error    string    `json:"error,omitempty"`
	Output   string    `json:"output,omitempty"` // the end of it
}

// dir returns the directory of an application. Names are case-insensitive and never contain "@".
func (a *Agent) dir(name string) string {
	return filepath.Join(a.Dir, strings.ToLower(strings.Replace(name, "/", "@", 1)))
}

func (a *Agent) workDir(name string, r *Release) string { return filepath.Join(a.dir(name), r.id()) }

// load returns an empty record if the directory has none.
func load(dir string) (*Record, error) {
	path := filepath.Join(dir, stateFile)
	record := &Record{}
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return record, nil
	}
	if err == nil && (json.Unmarshal(content, record) != nil || record.Last.Release == nil) {
		err = fmt.Errorf("%s is corrupt; delete it and install the application again", path)
	}
	return record, err
}

func (a *Agent) save(r *Record) error {
	content, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(a.dir(r.Name), stateFile), content, 0o600)
}

// Status returns the record of every application that a script has run for.
func (a *Agent) Status() ([]*Record, error) {
	entries, err := os.ReadDir(a.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	records := []*Record{}
	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		r, err := load(filepath.Join(a.Dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		if r.Name != "" {
			records = append(records, r)
		}
	}
	return records, nil
}

// prune deletes the files of all releases but the installed one.
func (a *Agent) prune(r *Record) error {
	entries, err := os.ReadDir(a.dir(r.Name))
	for _, entry := range entries {
		if entry.IsDir() && entry.Name() != r.Installed.id() {
			err = errors.Join(err, os.RemoveAll(filepath.Join(a.dir(r.Name), entry.Name())))
		}
	}
	return err
}
