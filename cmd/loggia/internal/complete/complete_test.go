package complete

import "testing"

func TestCompletionOmitsShellSyntax(t *testing.T) {
	for word, want := range map[string]bool{"Image Publisher": true, "prod/@agent/": true, "alice@example.org": true,
		"$(id)": false, "`id`": false, "a\nb": false, "a\tb": false, ":4": false, "\x1b[2J": false, "": false} {
		if safeForShell(word) != want {
			t.Errorf("safeForShell(%q) = %t", word, !want)
		}
	}
}
