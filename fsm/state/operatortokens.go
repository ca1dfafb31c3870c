package state

import (
	"fmt"
	"slices"
	"time"

	"loggia/gallery"
)

// TokensOfNodes returns the operator tokens, also expired ones, that record one of the nodes as their holder.
func (v *View) TokensOfNodes(nodes ...*gallery.Node) []*gallery.AccessToken {
	return slices.DeleteFunc(v.AccessTokens(), func(t *gallery.AccessToken) bool {
		return !slices.ContainsFunc(nodes, func(n *gallery.Node) bool { return n.ID == t.Node })
	})
}

// CheckOperatorRemains fails with gallery.ErrConflict if the tokens include the last valid operator token.
func (v *View) CheckOperatorRemains(now time.Time, ending ...*gallery.AccessToken) error {
	var last *gallery.AccessToken
	for _, t := range v.AccessTokens() {
		if t.Owner != "" || t.Expired(now) {
			continue
		}
		if !slices.ContainsFunc(ending, func(e *gallery.AccessToken) bool { return e.ID == t.ID }) {
			return nil
		}
		last = t
	}
	if last == nil {
		return nil
	}
	return &gallery.Error{
		Kind: gallery.ErrConflict,
		Message: fmt.Sprintf("this would end %q, the last operator token; first create another: use it to run loggia token create NAME, "+
			"or run loggia operator issue-token --data DIR on a node that stays", last.Name),
	}
}
