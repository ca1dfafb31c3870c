package clustercmd

import (
	"context"
	"errors"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
)

// warnOfNodeTokens names the operator tokens that stay valid when a node or a region is removed. It must run before the
// removal, after which the node that responds may refuse requests.
func warnOfNodeTokens(ctx context.Context, ui *output.Printer, cl *client.Client, node, region string) {
	ctx, cancel := context.WithTimeout(ctx, disputeTimeout)
	defer cancel()
	tokens, err := cl.NodeTokens(ctx, node, region)
	if errors.Is(err, gallery.ErrNotFound) { // a node that has the route refuses an empty query as invalid
		if _, probe := cl.NodeTokens(ctx, "", ""); !errors.Is(probe, gallery.ErrNotFound) {
			return // the removal reports the wrong name
		}
		err = errors.New("the node's release does not track them")
	}
	if err != nil && !errors.Is(err, gallery.ErrConflict) {
		ui.Warnf("operator tokens from a removed data directory stay valid, and cannot be named (%v); "+
			"review them with loggia token list", err)
	}
	for _, t := range tokens {
		was := "was"
		if t.Presumed {
			was = "may have been"
		}
		holder := "a node that was removed earlier"
		if t.Node != "" {
			holder = "node " + t.Node
		}
		ui.Warnf("operator token %q %s stored or issued on %s, and outlives the removal; to end it, run: loggia token delete %s",
			t.Name, was, holder, t.ID)
	}
	if len(tokens) > 0 {
		ui.Notef("note: if you use such a token, first create another with loggia token create NAME")
	}
}
