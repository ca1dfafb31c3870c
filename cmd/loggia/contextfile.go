package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/filelock"
	"loggia/internal/hostfs"
	"loggia/internal/textinput"
)

// savedContext says how to reach one cluster.
type savedContext struct {
	Addresses     []string `json:"addresses"`
	CACert        string   `json:"cacert,omitempty"`
	Token         string   `json:"token,omitempty"`
	TokenFile     string   `json:"tokenFile,omitempty"`
	Subscription  string   `json:"subscription,omitempty"`
	ResourceGroup string   `json:"resourceGroup,omitempty"`
}

type contextFile struct {
	Current  string                  `json:"current,omitempty"`
	Contexts map[string]savedContext `json:"contexts"`
}

func (f *contextFile) find(name string) (savedContext, error) {
	saved, ok := f.Contexts[name]
	if !ok {
		return saved, &gallery.Error{Kind: gallery.ErrNotFound,
			Message: fmt.Sprintf("no context is named %.80q; see loggia context list", name)}
	}
	return saved, nil
}

func contextsPath() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "loggia", "contexts.json"), err
}

func readContexts() (file contextFile, err error) {
	path, err := contextsPath()
	if err != nil {
		return file, nil // a user without a home directory has no contexts
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return file, nil
	case err != nil:
		return file, err
	case hostfs.Exposed(info):
		return file, fmt.Errorf("%s: accessible to other users (mode %v); set mode 0600", path, info.Mode().Perm())
	}
	content, err := textinput.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(content, &file)
	}
	if err != nil {
		return file, fmt.Errorf("%s: %w; repair or delete the file", path, err)
	}
	return file, nil
}

// updateContexts changes the file under a lock, so that concurrent commands lose nothing.
func updateContexts(change func(*contextFile) error) error {
	path, err := contextsPath()
	if err != nil {
		return fmt.Errorf("locate saved contexts: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	lock, err := os.OpenFile(path+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		locked, err := filelock.TryLock(lock)
		if locked {
			break
		}
		if err != nil || time.Now().After(deadline) {
			return fmt.Errorf("lock %s: %w", path, cmp.Or(err, errors.New("another command is changing it")))
		}
	}
	file, err := readContexts()
	if err != nil {
		return err
	}
	if file.Contexts == nil {
		file.Contexts = map[string]savedContext{}
	}
	if err := change(&file); err != nil {
		return err
	}
	content, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		return err
	}
	if len(content) >= textinput.MaxFileSize {
		return fmt.Errorf("%s would exceed %s; remove unused contexts", path, size(textinput.MaxFileSize))
	}
	return atomicfile.Write(path, append(content, '\n'), 0o600)
}
