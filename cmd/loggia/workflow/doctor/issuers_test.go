package doctor

import (
	"testing"

	"loggia/api/v1"
)

func TestOpenIssuer(t *testing.T) {
	for url, want := range map[string]bool{
		"https://token.actions.githubusercontent.com": true, "https://GitLab.com/": true,
		"https://token.actions.githubusercontent.com/enterprise": false, "https://gitlab.example.org": false,
	} {
		_, withAutoCreate := openIssuer(v1.Issuer{URL: url, AutoCreate: true})
		if _, without := openIssuer(v1.Issuer{URL: url}); withAutoCreate != want || without {
			t.Errorf("%s: open %t with --auto-create and %t without", url, withAutoCreate, without)
		}
	}
}
