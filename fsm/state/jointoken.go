package state

import (
	"slices"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
)

// joinObstacle says why a join token of either kind has ended, or returns "". It does not check the creator's rights.
func joinObstacle(v *View, t gallery.JoinTerms, now time.Time) string {
	cluster := v.Cluster()
	restored := t.Generation != cluster.Generation
	if t.Generation == 0 {
		restored = !cluster.Recovered.IsZero() && !t.Created.After(cluster.Recovered)
	}
	switch {
	case !now.Before(t.Expires):
		return "it expired at " + t.Expires.UTC().Format(time.RFC3339)
	case t.UsedUp:
		return "it is used up"
	case restored:
		return "the cluster was restored after its creation"
	}
	return ""
}

// NodeJoinObstacle says why no node can join with a token, or returns "".
func (v *View) NodeJoinObstacle(t *gallery.JoinToken, now time.Time) string {
	if obstacle := joinObstacle(v, t.Terms(), now); obstacle != "" {
		return obstacle
	}
	pinned := func(ca *gallery.SealedKey) bool { return digest.Of(ca.Cert) == t.CA }
	if !t.CA.IsZero() && !slices.ContainsFunc(v.Cluster().CurrentKeys().CA.All(), pinned) {
		return "its CA was retired"
	}
	return ""
}

// JoinTokenCreators returns the creator of each join token of nodes or hosts that has not expired, if it is recorded.
func (v *View) JoinTokenCreators(now time.Time) (creators []*gallery.Creator) {
	add := func(t gallery.JoinTerms) {
		if t.Creator != nil && now.Before(t.Expires) {
			creators = append(creators, t.Creator)
		}
	}
	for _, t := range v.JoinTokens() {
		add(t.Terms())
	}
	for _, t := range v.HostJoinTokens("") {
		add(t.Terms())
	}
	return creators
}
