//go:build full

package simulation

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func init() {
	register(
		operation{"share or unshare", 4, with((*sim).switchSharing, func(g galleryState) bool { return g.name == "public" })},
		operation{"grant a role on a version", 2, with((*sim).lendVersion, version.live)},
		operation{"pull as the other tenant", 8, with((*sim).pullAsOther)},
	)
}

func (g galleryState) directName() string {
	return "shared:" + g.owner.subscription + "-" + strings.ToUpper(g.name)
}

// switchSharing resets a shared gallery, and shares a private one directly or with the community.
func (s *sim) switchSharing(g galleryState) {
	body := pick(s, []object{
		{"operationType": "Add", "groups": []object{{"type": "Subscriptions", "ids": []string{s.other(g.owner).subscription}}}},
		{"operationType": "EnableCommunity", "communityGalleryInfo": gallery.CommunityInfo{Prefix: "images",
			PublisherURI: "https://example.org", PublisherContact: "images@example.org", EULA: "https://example.org/terms"}},
	})
	if g.sharedAs != "" {
		body = object{"operationType": "Reset"}
	}
	if !s.write(request{by: g.owner.user, what: fmt.Sprintf("sharing of %s: %s", g, body["operationType"]), refused: s.writeLocks(g.id()),
		do: arm(http.MethodPost, g.id()+"/share", galleriesAPI, body)}) {
		return
	}
	switch g.sharedAs = ""; body["operationType"] {
	case "Add":
		g.sharedAs = g.directName()
	case "EnableCommunity":
		var got struct {
			Properties struct {
				SharingProfile struct {
					CommunityGalleryInfo struct{ PublicNames []string }
				}
			}
		}
		s.eventually(documented, g.owner.user, s.nodeIn(), "read the public name", armInto(&got, http.MethodGet, g.id(), galleriesAPI, nil))
		g.sharedAs = "community:" + strings.Join(got.Properties.SharingProfile.CommunityGalleryInfo.PublicNames, ",")
	}
	g.lastSharedAs = cmp.Or(g.sharedAs, g.lastSharedAs)
	s.model[g.id()] = g
	with((*sim).pullAsOther, g.holds("os"))(s)
}

// pullAsOther tries the version's own id, which needs a role, and its shared id.
func (s *sim) pullAsOther(v version) {
	other, g := s.other(v.owner), s.galleryOf(v)
	s.deny(s.pullOf(v, other.visiting(v.owner), v.gallery), v.content, false)
	if v.image != "os" { // applications have no shared id
		return
	}
	if g.lastSharedAs == "" {
		s.deny(s.pullOf(v, other.user, g.directName()), v.content, false)
		return
	}
	s.readIf(g.sharedAs != "" && v.live(), s.pullOf(v, other.user, g.lastSharedAs), v.content)
}

// lendVersion gives the other tenant a role on one version, and takes it away again.
func (s *sim) lendVersion(v version) {
	if len(s.deleteLocks(v.id)) > 0 {
		return // locks also cover role assignments
	}
	guest := s.other(v.owner).visiting(v.owner)
	var assignment v1.Assignment
	s.awaitCalm() // so that no node keeps the role, and pullAsOther can be strict
	s.must(v.owner.user, "let the other tenant read "+v.String(), func(ctx context.Context, c *session) (err error) {
		assignment, err = c.Assign(ctx, v1.AssignmentRequest{Principal: guest.id, Role: "Reader", Scope: v.id})
		return err
	})
	s.readIf(true, s.pullOf(v, guest, v.gallery), v.content)
	if sibling, ok := some(s, func(o version) bool { return o.owner == v.owner && o.id != v.id }); ok {
		s.deny(s.pullOf(sibling, guest, sibling.gallery), sibling.content, false)
	}
	s.must(v.owner.user, "remove the role", func(ctx context.Context, c *session) error { return c.Unassign(ctx, assignment.ID) })
	s.deny(s.pullOf(v, guest, v.gallery), v.content, true)
}
