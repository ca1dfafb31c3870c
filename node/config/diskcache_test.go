package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestDiskCacheSettings(t *testing.T) {
	for section, want := range map[string]string{
		"{size: 20GiB, path: /c}": "<nil>",
		"{size: 0}":               "<nil>",
		"{size: 20}":              "disk_cache.size: 20 bytes: must be from 16 MiB",
		"{size: 2TiB}":            "to 1 TiB",
		"{path: /c}":              "has no effect without disk_cache.size",
	} {
		_, err := Load(write(t, minimalFile+"stores: [{kind: filesystem, path: /a}]\ndisk_cache: "+section), none, nil)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", section, err, want)
		}
	}
}
