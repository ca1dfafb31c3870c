package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestIndexCacheSettings(t *testing.T) {
	for path, want := range map[string]string{"/index": "<nil>", "/c/": "index_cache.path"} {
		file := minimalFile + "stores: [{kind: filesystem, path: /a}]\ndisk_cache: {size: 1GiB, path: /c}\nindex_cache: {path: " + path + "}"
		if _, err := Load(write(t, file), none, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", path, err, want)
		}
	}
}
