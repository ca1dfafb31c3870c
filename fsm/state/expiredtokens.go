package state

import (
	"time"

	"loggia/gallery"
)

// TokenRows has tokens of each kind.
type TokenRows struct {
	Access    []*gallery.AccessToken
	NodeJoins []*gallery.JoinToken
	HostJoins []*gallery.HostJoinToken
}

// Len returns the number of tokens.
func (t TokenRows) Len() int { return len(t.Access) + len(t.NodeJoins) + len(t.HostJoins) }

// ExpiredTokens returns up to limit tokens that expired at least gallery.ExpiredTokenHistory before now.
//
// It omits an access token that has created a mirror, or a URL or join token that is still valid. These outlive
// the token's expiry, but would take its deletion for a revocation.
func (v *View) ExpiredTokens(now time.Time, limit int) (out TokenRows) {
	due := func(expires time.Time) bool {
		return out.Len() < limit && !expires.IsZero() && !now.Before(expires.Add(gallery.ExpiredTokenHistory))
	}
	creators := creatorTokens(v, now)
	for _, t := range v.AccessTokens() {
		if due(t.Expires) && !creators[t.ID] {
			out.Access = append(out.Access, t)
		}
	}
	for _, t := range v.JoinTokens() {
		if due(t.Expires) {
			out.NodeJoins = append(out.NodeJoins, t)
		}
	}
	for _, t := range v.HostJoinTokens("") {
		if due(t.Expires) {
			out.HostJoins = append(out.HostJoins, t)
		}
	}
	return out
}

// creatorTokens returns the access tokens that have created a mirror, or a URL or join token that has not
// expired. Those still act with the rights of the token.
func creatorTokens(v *View, now time.Time) map[gallery.TokenID]bool {
	ids := map[gallery.TokenID]bool{}
	for _, m := range v.Mirrors("") {
		ids[m.Token] = true
	}
	for _, u := range v.AllDownloadURLs() {
		if now.Before(u.Expires) {
			ids[u.Token] = true
		}
	}
	for _, creator := range append(v.JoinTokenCreators(now), v.SASCreators(now)...) {
		ids[creator.Token] = true
	}
	return ids
}

// SASCreators returns the creator of each SAS URL that has not expired, if it is recorded.
func (v *View) SASCreators(now time.Time) (creators []*gallery.Creator) {
	for _, s := range v.SnapshotsOfSubscription("") {
		for _, a := range s.Access {
			if a.Creator != nil && now.Before(a.Expires) {
				creators = append(creators, a.Creator)
			}
		}
	}
	return creators
}
