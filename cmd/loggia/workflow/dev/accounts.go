package dev

import (
	"net/url"
	"regexp"
	"strings"

	"loggia/cmd/loggia/workflow/clierr"
	"loggia/node/config"
)

var accountName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)

// parseAccounts reads the values of --imports-account.
func parseAccounts(values []string) (map[string]config.Account, error) {
	accounts := map[string]config.Account{}
	for _, value := range values {
		name, prefix, _ := strings.Cut(value, "=")
		u, err := url.Parse(prefix)
		if !accountName.MatchString(name) || err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" ||
			u.User != nil || u.RawQuery != "" {
			return nil, clierr.Usagef("--imports-account %.64q: must be NAME=URL, with a name of a-z, 0-9 and -, "+
				"and an http or https URL without credentials or query", name)
		}
		if _, twice := accounts[name]; twice {
			return nil, clierr.Usagef("--imports-account %q: the name is used twice", name)
		}
		accounts[name] = config.Account{URL: prefix}
	}
	return accounts, nil
}
