package apply

import (
	"fmt"

	"loggia/gallery"
)

// These are the limits of ARM's customActions and of their parameters.
const (
	maxCustomActions    = 32
	maxActionParameters = 32
)

// fixedLimit returns how many resources of an address's kind one parent can have, or 0 if that depends on a quota.
func fixedLimit(a address) (parent address, limit int) {
	parent = address{kind: a.kind}
	switch a.kind {
	case kindGroup:
		limit = gallery.MaxResourceGroups
	case kindSet:
		limit = gallery.MaxEncryptionSets
	case kindRole:
		limit = gallery.MaxRoles
	case kindMirror:
		limit = gallery.MaxMirrors
	case kindAssignment:
		parent.cluster, limit = a.cluster, gallery.MaxAssignments
	case kindFederated:
		parent.principal, limit = a.principal, gallery.MaxFederatedCredentials
	case kindChannel:
		parent.scope, limit = a.scope, gallery.MaxChannels
	case kindFeed:
		parent.scope, limit = a.scope, gallery.MaxFeedsPerGallery
	case kindLock:
		parent.scope, limit = a.scope, gallery.MaxLocksPerScope
	}
	return parent, limit
}

// checkCounts refuses files that declare more of a kind than the cluster would take. It runs before their validation.
func checkCounts(files [][]resource) error {
	seen := map[address]bool{}
	counts := map[address]int{}
	for _, resources := range files {
		for _, r := range resources {
			parent, limit := fixedLimit(r.key())
			if limit == 0 || seen[r.key()] {
				continue
			}
			seen[r.key()] = true
			counts[parent]++
			if counts[parent] > limit {
				return r.position.Errorf("%s can have at most %d %s", parentName(parent), limit, r.kind.plural())
			}
		}
	}
	return nil
}

func parentName(parent address) string {
	switch {
	case parent.kind == kindRole:
		return "a tenant"
	case parent.principal != "":
		return fmt.Sprintf("principal %.100q", parent.principal)
	}
	return parent.scope.String()
}

// checkLength refuses a list of a resource that is beyond its limit.
func checkLength(key string, length, limit int) error {
	if length > limit {
		return invalidf(key, "at most %d entries, got %d", limit, length)
	}
	return nil
}
