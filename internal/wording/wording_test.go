package wording

import (
	"strings"
	"testing"
)

func TestEveryRewriteAppliesOnce(t *testing.T) {
	fill := strings.NewReplacer("%d", "12", "%s", "g/$1", "%q", `"west"`)
	for _, rewrite := range rewrites {
		for _, form := range []string{"@", "put g: a: @; b: @"} {
			old := strings.ReplaceAll(form, "@", fill.Replace(rewrite[0]))
			want := strings.ReplaceAll(form, "@", fill.Replace(rewrite[1]))
			if got := Plain(old); got != want || Plain(got) != want {
				t.Errorf("%q became %q, then %q; want %q", old, got, Plain(got), want)
			}
		}
	}
}

func TestOtherTextIsUnchanged(t *testing.T) {
	for _, text := range []string{"", "rmdir x: directory not empty", `name: "not empty" is taken`} {
		if got := Plain(text); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}
