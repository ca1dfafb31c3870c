// Package userdir locates the directories in which the CLI keeps files between runs.
package userdir

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
)

// Cache returns the directory for files that can be fetched or computed again.
func Cache() (string, error) { return folder("XDG_CACHE_HOME", ".cache") }

// State returns the directory for the state of interrupted commands.
func State() (string, error) { return folder("XDG_STATE_HOME", ".local", "state") }

// folder returns the CLI's directory below the one that the variable names, or below the default in the home
// directory.
func folder(variable string, fallback ...string) (string, error) {
	if dir := os.Getenv(variable); dir != "" {
		return filepath.Join(dir, "loggia"), nil
	}
	home, err := homeDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(append(append([]string{home}, fallback...), "loggia")...), nil
}

// Config returns the directory of saved contexts and logins.
func Config() (string, error) {
	if dir, err := os.UserConfigDir(); err == nil {
		return filepath.Join(dir, "loggia"), nil
	}
	home, err := homeDir()
	return filepath.Join(home, ".config", "loggia"), err
}

// ConfigError adds advice to an error from writing in the directory that Config returns.
func ConfigError(err error) error {
	variable := "XDG_CONFIG_HOME"
	switch runtime.GOOS {
	case "windows":
		variable = "AppData"
	case "darwin":
		variable = "HOME"
	}
	return fmt.Errorf("%w; set %s to a private, writable directory, or use LOGGIA_ADDRESS and LOGGIA_TOKEN", err, variable)
}

// homeDir falls back to the user database, because systemd and cloud-init start commands without $HOME.
func homeDir() (string, error) {
	home, err := os.UserHomeDir()
	if err == nil {
		return home, nil
	}
	if me, lookupErr := user.Current(); lookupErr == nil && me.HomeDir != "" {
		return me.HomeDir, nil
	}
	return "", err
}
