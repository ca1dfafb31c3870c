// Package contexts stores named connection settings in the user's configuration directory.
package contexts

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/clierr"
	"loggia/internal/filelock"
	"loggia/internal/hostfs"
	"loggia/internal/lazyregexp"
	"loggia/internal/printable"
	"loggia/internal/textinput"
	"loggia/internal/userdir"
)

// Context says how to reach one cluster.
type Context struct {
	Addresses     []string `json:"addresses"`
	CACert        string   `json:"cacert,omitempty"`
	Token         string   `json:"token,omitempty"`
	TokenFile     string   `json:"tokenFile,omitempty"`
	Subscription  string   `json:"subscription,omitempty"`
	ResourceGroup string   `json:"resourceGroup,omitempty"`

	Discovery
}

// Discovery is the other nodes of a context's cluster, as a node listed them at the time Discovered.
type Discovery struct {
	Fallbacks []string `json:"fallbacks,omitempty"` // of its region
	Region    string   `json:"region,omitempty"`
	// Remote has nodes of other regions.
	Remote     []v1.NodeAddress `json:"remote,omitempty"`
	Discovered time.Time        `json:"discovered,omitzero"`
}

// URLs returns all nodes, in the order of preference.
func (d Discovery) URLs() []string {
	urls := slices.Clone(d.Fallbacks)
	for _, node := range d.Remote {
		urls = append(urls, node.URL)
	}
	return urls
}

// File holds all contexts of a user.
type File struct {
	Current  string             `json:"current,omitempty"`
	Contexts map[string]Context `json:"contexts"`
}

// Find returns a context, or gallery.ErrNotFound.
func (f *File) Find(name string) (Context, error) {
	saved, ok := f.Contexts[name]
	if !ok {
		return saved, &gallery.Error{Kind: gallery.ErrNotFound,
			Message: fmt.Sprintf("no context is named %.80q; see loggia context list", name)}
	}
	return saved, nil
}

func filePath() (string, error) {
	dir, err := userdir.Config()
	return filepath.Join(dir, "contexts.json"), err
}

// Read returns the saved contexts. A missing file has none.
func Read() (file File, err error) {
	path, err := filePath()
	if err != nil {
		return file, nil // a user without a home directory has no contexts
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR): // a service may have HOME=/dev/null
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

// update changes the file under a lock, so that concurrent commands lose nothing.
func update(change func(*File) error) error {
	path, err := filePath()
	if err != nil {
		return fmt.Errorf("locate saved contexts: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return userdir.ConfigError(err)
	}

	lock, err := os.OpenFile(path+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return userdir.ConfigError(err)
	}
	defer lock.Close()
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		locked, err := filelock.TryLock(lock)
		if locked || errors.Is(err, filelock.ErrUnsupported) { // without locks, the last command wins
			break
		}
		if err != nil || time.Now().After(deadline) {
			return fmt.Errorf("lock %s: %w", path, cmp.Or(err, errors.New("another command is changing it")))
		}
	}

	file, err := Read()
	if err != nil {
		return err
	}
	if file.Contexts == nil {
		file.Contexts = map[string]Context{}
	}
	if err := change(&file); err != nil {
		return err
	}

	content, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		return err
	}
	if len(content) >= textinput.MaxFileSize {
		return fmt.Errorf("%s would exceed %s; remove unused contexts", path, printable.Size(textinput.MaxFileSize))
	}
	if err := atomicfile.WriteSecret(path, append(content, '\n')); err != nil {
		return userdir.ConfigError(err)
	}
	return nil
}

var validName = lazyregexp.New(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$`)

// CheckName rejects a name that a new context cannot have.
func CheckName(name string) error {
	if !validName().MatchString(name) {
		return clierr.Usagef("context name %.80q: must be 1 to 64 letters, digits, '.', '_' or '-', "+
			"beginning with a letter or digit", name)
	}
	return nil
}

// Add saves a context. The first one becomes current.
func Add(name string, saved Context, replace bool) error {
	return update(func(file *File) error {
		if _, exists := file.Contexts[name]; exists && !replace {
			return &gallery.Error{Kind: gallery.ErrConflict, Message: "context " + name + " exists; --force replaces it"}
		}
		if len(file.Contexts) == 0 {
			file.Current = name
		}
		file.Contexts[name] = saved
		return nil
	})
}

// SetFallbacks records the result of a discovery, unless the context has got other addresses meanwhile. The user has not
// asked for this write, so it replaces neither a symbolic link nor, under sudo, the file of another user.
func SetFallbacks(name string, addresses []string, found Discovery) error {
	path, err := filePath()
	if err != nil {
		return err
	}
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || hostfs.Owner(info) != os.Geteuid() {
		return err
	}
	return update(func(file *File) error {
		if saved, ok := file.Contexts[name]; ok && slices.Equal(saved.Addresses, addresses) {
			saved.Discovery = found
			file.Contexts[name] = saved
		}
		return nil
	})
}

func Use(name string) error {
	return update(func(file *File) error {
		_, err := file.Find(name)
		file.Current = name
		return err
	})
}

// Remove deletes a context. If it was the current one, none is current afterwards.
func Remove(name string) error {
	return update(func(file *File) error {
		_, err := file.Find(name)
		delete(file.Contexts, name)
		if file.Current == name {
			file.Current = ""
		}
		return err
	})
}
