//go:build unix

package dev

import (
	"fmt"
	"strings"
	"testing"
)

func TestImportProxy(t *testing.T) {
	for _, tc := range []struct{ flag, variable, bypassed, want string }{
		{"", "", "", " [] <nil> "},
		{"", "proxy:3128", ".corp,host:443,,a b", "http://proxy:3128 [localhost 127.0.0.0/8 ::1 .corp host] <nil> "},
		{"", "proxy:3128", "*", " [] <nil> "},
		{"none", "proxy:3128", "", " [] <nil> "},
		{"http://other:1", "proxy:3128", "", "http://other:1 "},
		{"ftp://u:secret@other", "", "", " [] --imports-proxy: must be a URL"},
		{"", "socks5://u:secret@proxy", "", " [] <nil> warning: imports use no proxy, because HTTPS_PROXY"},
	} {
		t.Setenv("HTTPS_PROXY", tc.variable)
		t.Setenv("NO_PROXY", tc.bypassed)
		t.Setenv("https_proxy", "")
		t.Setenv("no_proxy", "")
		var log strings.Builder
		proxy, bypassed, err := importProxy(Options{ImportProxy: tc.flag, ImportOrigins: []string{"https://vendor.test"}, Log: &log})
		got := fmt.Sprintf("%s %v %v %s", proxy, bypassed, err, &log)
		if !strings.HasPrefix(got, tc.want) || strings.Contains(got, "secret") {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
