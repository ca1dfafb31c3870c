package connection

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/hostfs"
	"loggia/internal/userdir"
)

// logins is the content of the file of saved logins.
type logins struct {
	Logins []savedLogin `json:"logins"`
}

// savedLogin is a token and the addresses of the cluster that issued it.
type savedLogin struct {
	Addresses []string  `json:"addresses"`
	Token     string    `json:"token"`
	Expires   time.Time `json:"expires"`
}

// maxLogins limits the saved logins. The oldest are dropped first.
const maxLogins = 32

func loginsFile() (string, error) {
	dir, err := userdir.Config()
	if err != nil {
		return "", fmt.Errorf("locate saved logins: %w", err)
	}
	return filepath.Join(dir, "logins.json"), nil
}

func readLogins() (logins, string, error) {
	var all logins
	path, err := loginsFile()
	if err != nil {
		return all, "", err
	}
	st, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) { // a service may have HOME=/dev/null
		return all, path, nil
	}
	if err != nil {
		return all, path, err
	}
	if hostfs.Exposed(st) {
		return all, path, fmt.Errorf("%s: readable by other users (mode %v); set mode 0600, then log out and in again",
			path, st.Mode().Perm())
	}
	b, err := param.ReadFile(path, 1<<20)
	if err != nil {
		return all, path, err
	}
	if err := json.Unmarshal(b, &all); err != nil {
		return all, path, fmt.Errorf("%s: %w", path, err)
	}
	return all, path, nil
}

// SaveLogin saves a token for the addresses. An empty token deletes the saved login.
func SaveLogin(addresses []string, token string, expires time.Time) error {
	all, path, err := readLogins()
	if err != nil {
		return err
	}
	before := len(all.Logins)
	all.Logins = slices.DeleteFunc(all.Logins, func(l savedLogin) bool { return overlap(l.Addresses, addresses) })
	if token == "" && len(all.Logins) == before {
		return nil
	}
	if token != "" {
		all.Logins = append(all.Logins, savedLogin{addresses, token, expires})
	}
	all.Logins = all.Logins[max(0, len(all.Logins)-maxLogins):]
	b, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		return err
	}
	err = os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = atomicfile.WriteSecret(path, append(b, '\n'))
	}
	if err != nil {
		return userdir.ConfigError(err)
	}
	return nil
}

// savedToken returns the token of an earlier login, or "" if there is none.
func savedToken(addresses []string, now time.Time) (string, error) {
	all, _, err := readLogins()
	if err != nil {
		return "", err
	}
	for _, l := range all.Logins {
		if !overlap(l.Addresses, addresses) {
			continue
		}
		if !now.Before(l.Expires) {
			return "", &gallery.Error{
				Kind:    gallery.ErrUnauthenticated,
				Op:      "authenticate",
				Message: "your login expired at " + l.Expires.Format(time.RFC3339) + "; run loggia login",
			}
		}
		return l.Token, nil
	}
	return "", nil
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}
