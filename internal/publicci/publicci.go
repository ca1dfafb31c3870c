// Package publicci recognizes the OIDC issuers of public CI services. Anyone who runs a job on one of them can get a token
// with any audience.
package publicci

import (
	"slices"
	"strings"
)

var issuers = []string{
	"https://token.actions.githubusercontent.com",
	"https://gitlab.com",
	"https://agent.buildkite.com",
	"https://app.terraform.io",
}

// IsIssuer reports whether url is the issuer of a public CI service. One of a single customer, which has a path, is not.
func IsIssuer(url string) bool {
	url = strings.TrimSuffix(strings.TrimRight(url, "/"), ":443")
	return slices.Contains(issuers, strings.ToLower(url))
}
