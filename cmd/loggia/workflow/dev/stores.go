package dev

import (
	"net/url"
	"os"
	"strings"

	"loggia/internal/clierr"
	"loggia/internal/lazyregexp"
	"loggia/node/config"
)

// regionStores returns a development region's main store and those of --zones and --premium. Stores of an earlier run
// are kept without the flags, because they may hold replicas.
func regionStores(o Options, first config.Store) ([]config.Store, error) {
	exists := func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	}

	// A store's zone cannot change, so the main store is in zone 1 only if it was created with --zones.
	marker := first.Path + ".zoned"
	if !exists(first.Path) && o.Zones > 1 {
		if err := os.WriteFile(marker, nil, 0o600); err != nil {
			return nil, err
		}
	}
	if exists(marker) {
		first.Zone = "1"
	}

	stores := []config.Store{first}
	add := func(requested bool, name, zone, class string) {
		s := first
		s.Name = name
		s.Zone = zone
		s.Class = class
		s.Path = first.Path + "-" + name
		if requested || exists(s.Path) {
			stores = append(stores, s)
		}
	}
	add(o.Zones >= 2, "zone2", "2", "standard")
	add(o.Zones >= 3, "zone3", "3", "standard")
	add(o.Premium, "premium", "1", "premium")
	return stores, nil
}

var accountName = lazyregexp.New(`^[a-z0-9][a-z0-9-]{0,62}$`)

// parseAccounts reads the values of --imports-account.
func parseAccounts(values []string) (map[string]config.Account, error) {
	accounts := map[string]config.Account{}
	for _, value := range values {
		name, prefix, _ := strings.Cut(value, "=")
		u, err := url.Parse(prefix)
		if !accountName().MatchString(name) || err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" ||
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
