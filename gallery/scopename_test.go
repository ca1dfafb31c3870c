package gallery_test

import (
	"testing"

	"loggia/gallery"
)

func TestScopesHavePlainNames(t *testing.T) {
	const group = "/subscriptions/s/resourceGroups/r"
	const g = group + "/providers/Microsoft.Compute/galleries/g"
	for scope, want := range map[string]string{
		"/subscriptions/s":                   "the subscription",
		group:                                "resource group r",
		g:                                    "gallery g",
		g + "/images/i/channels/stable":      "channel g/i/stable",
		g + "/applications/a/versions/1.0.0": "version g/@a/1.0.0",
		group + "/providers/Microsoft.Compute/images/m": "managed image m",
		g + "/unknown/x": g + "/unknown/x",
	} {
		if got := gallery.DescribeScope(scope); got != want {
			t.Errorf("%s: got %q, want %q", scope, got, want)
		}
	}
	for _, name := range []string{"g", "g/i", "g/i/stable", "g/@a/1.0.0"} {
		scope, err := gallery.ScopeOfName(g, name)
		if _, got := gallery.ScopeName(scope); got != name || err != nil {
			t.Errorf("%s: got %s, %v", name, scope, err)
		}
	}
}
