package leader

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
)

func TestExpiredTokensAreRemoved(t *testing.T) {
	n, l := newNode(t, command.CurrentVersion)
	expires := n.now.Add(time.Hour)
	for i, at := range []time.Time{expires, expires.Add(time.Second), {}} {
		n.do(&command.AccessTokenPut{Token: gallery.AccessToken{ID: id[gallery.TokenID](10 + i), Hash: digest.Of([]byte{byte(i)}),
			Name: "t", Expires: at}})
	}
	n.do(&command.JoinTokenPut{Token: gallery.JoinToken{ID: id[gallery.TokenID](20), Hash: digest.Of(nil), Region: "a",
		Seat: gallery.SeatVoter, Expires: expires, Uses: 1}})
	n.now = expires.Add(gallery.ExpiredTokenHistory)
	check := func(when string, tokens, entries int) {
		t.Helper()
		if err := l.expireTokens(t.Context()); err != nil {
			t.Fatal(err)
		}
		got := len(n.m.View().AccessTokens()) + len(n.m.View().JoinTokens())
		if sent := n.sent[command.KindExpireTokens]; got != tokens || sent != entries {
			t.Errorf("%s: %d tokens and %d entries, want %d and %d", when, got, sent, tokens, entries)
		}
	}
	n.do(&command.ExpiryHold{Reason: gallery.HoldOperator, Detail: "test"})
	check("during a hold", 4, 1)
	n.do(&command.ExpiryResume{Time: n.now})
	check("after the hold", 2, 2)
	check("with nothing due", 2, 2)
}
