package clustercmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
)

// nameNodeTokens names the operator tokens that end with a node or a region, and those that stay valid. It must run before
// the removal, after which the node that responds may refuse requests.
func nameNodeTokens(cmd *cobra.Command, ui *output.Printer, cl *client.Client, node, region string) {
	ctx, cancel := context.WithTimeout(cmd.Context(), disputeTimeout)
	defer cancel()
	tokens, err := cl.NodeTokens(ctx, node, region)
	if errors.Is(err, gallery.ErrNotFound) { // a node that has the route refuses an empty query as invalid
		if _, probe := cl.NodeTokens(ctx, "", ""); !errors.Is(probe, gallery.ErrNotFound) {
			return // the removal reports the wrong name
		}
		err = errors.New("the node's release does not track them")
	}
	if err != nil && !errors.Is(err, gallery.ErrConflict) {
		ui.Warnf("cannot tell whether operator tokens from the removed data directory stay valid (%v); "+
			"review them with loggia token list", err)
	}
	dryRun, _ := cmd.Flags().GetBool("dry-run")
	for _, t := range tokens {
		switch {
		case !t.Ends:
			warnOfSurvivor(ui, t)
		case t.Obstacle == "":
			ui.Notef("note: the removal ends operator token %q of node %s, and the URLs and join tokens that it has created",
				t.Name, t.Node)
		case dryRun: // otherwise the refusal says it
			ui.Warnf("this will be refused: %s", t.Obstacle)
		}
	}
}

// warnOfSurvivor names a token that a removal does not end, for example because it does not record its node.
func warnOfSurvivor(ui *output.Printer, t v1.NodeToken) {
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
