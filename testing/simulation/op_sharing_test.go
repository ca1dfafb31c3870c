//go:build full

package simulation

import (
	"fmt"
	"net/http"
	"strings"
)

func init() {
	register(
		operation{"share or unshare", 4, with((*sim).switchSharing, func(g galleryState) bool { return g.name == "public" })},
		operation{"pull as the other tenant", 8, with((*sim).pullAsOther)},
	)
}

func (s *sim) switchSharing(g galleryState) {
	body := object{"operationType": "Reset"}
	if g.shared = !g.shared; g.shared {
		body = object{"operationType": "Add", "groups": []object{{"type": "Subscriptions", "ids": []string{s.other(g.owner).subscription}}}}
	}
	if s.write(request{by: g.owner.user, what: fmt.Sprintf("set sharing of %s to %t", g, g.shared), refused: s.writeLocks(g.id()),
		do: arm(http.MethodPost, g.id()+"/share", galleriesAPI, body)}) {
		s.model[g.id()] = g
		with((*sim).pullAsOther, g.holds("os"))(s)
	}
}

// pullAsOther tries the version's own id, which needs a role, and its shared id.
func (s *sim) pullAsOther(v version) {
	other := s.other(v.owner)
	s.deny(s.pullOf(v, other.visiting(v.owner), v.gallery), v.content, false)
	shared := s.pullOf(v, other.user, "shared:"+v.owner.subscription+"-"+strings.ToUpper(v.gallery))
	switch {
	case v.image != "os": // applications have no shared id
	case v.gallery == "private":
		s.deny(shared, v.content, false)
	default:
		s.readIf(s.galleryOf(v).shared && v.live(), shared, v.content)
	}
}
