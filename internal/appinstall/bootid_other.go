//go:build !darwin && !windows

package appinstall

import (
	"os"
	"strings"
)

// BootID returns a value that changes with each boot.
func BootID() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id)), err
}
