package apply

import (
	"testing"

	"loggia/api/authn"
	"loggia/gallery"
)

func TestApplyRevivesAMirrorWhoseTokenHasEnded(t *testing.T) {
	const file = "galleries: {v: {images: {m: {mirror: {url: 'https://example.org/a.raw'}}}}}"
	const locked = "galleries: {v: {locks: {frozen: {level: ReadOnly}}, images: {m: {mirror: {url: 'https://example.org/a.raw'}}}}}"
	c := newCluster(t)
	_, _, err := c.Identity.CreateToken(c.Operator, "spare", "", "")
	c.Must(nil, err)
	token, _, err := c.Identity.CreateToken(c.Operator, "job", "", "")
	c.Must(nil, err)
	c.connect(authn.With(t.Context(), authn.Principal{Name: "job", Token: token.ID}), "").apply(locked, false)
	contains(t, describe(c.plan(locked, false)), "!v/m")
	c.Must(nil, c.Identity.DeleteToken(c.Operator, string(token.ID)))

	contains(t, describe(c.plan(locked, false)), "v/m", "no longer works", "!update")
	c.Must(nil, c.plan(file, true).Execute(t.Context()))
	reader := c.connect(c.As("", "Reader", gallery.RootScope), "")
	contains(t, describe(reader.plan(file, false)), "v/m", "no longer works", "!update")

	contains(t, describe(c.apply(file, false)), "update mirror v/m", "your rights")
	if m, err := c.Client.Mirror(t.Context(), "v", "m"); err != nil || m.Orphaned || m.CreatedBy == "job" {
		t.Errorf("got %+v, %v", m, err)
	}
}
