package member

import (
	"testing"
	"time"

	"loggia/cluster/gossip"
	"loggia/gallery"
	"loggia/node/links"
)

// gossiped lists the members "0", "1" and so on. The first is this node.
type gossiped []gossip.Member

func (g gossiped) Member(node string) gossip.Member { return g[node[0]-'0'] }
func (g gossiped) Hail(string)                      {}
func (g gossiped) Members() []gossip.Member         { return g }
func (g gossiped) Impairment() gossip.Impairment    { return g[0].Meta.Impairment }

func TestTakesWork(t *testing.T) {
	alive := func(region string, i gossip.Impairment) gossip.Member {
		return gossip.Member{State: gossip.IsAlive, Meta: gossip.Meta{Region: region, Impairment: i}}
	}
	healthy, far := alive("a", gossip.Impairment{}), alive("b", gossip.Impairment{})
	noLeader, noStore := alive("a", gossip.Impairment{NoLeader: true}), alive("a", gossip.Impairment{NoStore: true})
	dead := gossip.Member{State: gossip.IsDead, Meta: healthy.Meta}
	for name, c := range map[string]struct {
		members gossiped
		want    string
	}{
		"impaired nodes get no work":     {gossiped{healthy, noLeader, noStore, dead, {State: gossip.IsUnknown}}, "04"},
		"this node gives way":            {gossiped{noStore, healthy}, "1"},
		"nobody in the region is better": {gossiped{noStore, noStore, noLeader, dead, far}, "014"},
		"a lost quorum moves nothing":    {gossiped{noLeader, noLeader, healthy, dead}, "012"},
	} {
		got := ""
		for i := range c.members {
			if id := string(rune('0' + i)); (Roster{Gossip: c.members}).TakesWork(gallery.NodeID(id)) {
				got += id
			}
		}
		if got != c.want {
			t.Errorf("%s: got the nodes %q, want %q", name, got, c.want)
		}
	}
}

func TestRequestsOverrideGossip(t *testing.T) {
	alive, dead := gossip.Member{State: gossip.IsAlive}, gossip.Member{State: gossip.IsDead}
	r := Roster{Self: "0", Gossip: gossiped{alive, alive, dead}}
	r.Links = links.New(r.Self, r)
	if !r.Reaches("0") || !r.Reaches("1") || r.Reaches("2") {
		t.Error("gossip does not decide for unused links")
	}
	r.Links.Failed("1", gallery.ErrUnavailable)
	r.Links.Succeeded("2", 0)
	if r.Reaches("1") || !r.Reaches("2") {
		t.Error("gossip decides for links that were used")
	}
}

func TestAccusedNodeMayRefute(t *testing.T) {
	for name, c := range map[string]struct {
		accused                  time.Time
		heard, linkDown, missing bool
	}{
		"it responds":               {accused: time.Now(), heard: true},
		"its links are idle":        {accused: time.Now()},
		"its link is down":          {accused: time.Now(), linkDown: true, missing: true},
		"it has not refuted":        {accused: time.Now().Add(-refuteTime), heard: true, missing: true},
		"it has announced its stop": {heard: true, missing: true},
	} {
		members := gossiped{{State: gossip.IsAlive}, {State: gossip.IsDead, Accused: c.accused}}
		r := Roster{Self: "0", Gossip: members, Inquiry: &Inquiry{}}
		r.Links = links.New(r.Self, r)
		if c.heard {
			r.Links.Succeeded("1", 0)
		}
		if c.linkDown {
			r.Links.Failed("1", gallery.ErrUnavailable)
		}
		if got := r.Missing("1"); got != c.missing {
			t.Errorf("%s: Missing is %t", name, got)
		}
	}
}
