package publicci

import "testing"

func TestIsIssuer(t *testing.T) {
	for url, want := range map[string]bool{
		"https://gitlab.com":                                     true,
		"https://GitLab.com:443/":                                true,
		"https://gitlab.example":                                 false,
		"https://token.actions.githubusercontent.com/enterprise": false,
	} {
		if IsIssuer(url) != want {
			t.Errorf("%s: want %t", url, want)
		}
	}
}
