package state

import (
	"fmt"
	"time"

	"loggia/gallery"
)

var hostJoinTokens = &table[gallery.HostJoinToken]{name: "hostJoinToken",
	key: func(t *gallery.HostJoinToken) []byte { return key(t.ID) }}

// HostJoinToken returns one join token of hosts.
func (v *View) HostJoinToken(id gallery.TokenID) *gallery.HostJoinToken {
	return find(v, hostJoinTokens, key(id))
}

// HostJoinTokens returns the join tokens of a subscription's hosts, or all if sub is empty.
func (v *View) HostJoinTokens(sub gallery.SubscriptionID) (tokens []*gallery.HostJoinToken) {
	for t := range seek(v, hostJoinTokens, nil, nil) {
		if sub == "" || t.Subscription == sub {
			tokens = append(tokens, t)
		}
	}
	return tokens
}

// HostJoinObstacle says why no host can join with a token, or returns "".
func (v *View) HostJoinObstacle(t *gallery.HostJoinToken, now time.Time) string {
	if obstacle := joinObstacle(v, t.Terms(), now); obstacle != "" {
		return obstacle
	}
	for _, s := range t.Scope {
		if v.HostGrant(t.Subscription, s) == "" {
			return fmt.Sprintf("%s was deleted or is no longer shared", s)
		}
	}
	return ""
}
