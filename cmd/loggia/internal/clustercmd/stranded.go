package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/printable"
)

const (
	learningTimeout = 30 * time.Second // for online agents to learn of a node or CA that is only seconds old
	maxNamedHosts   = 20
)

// addStrandingFlags adds the flags of a command that calls approve.
func addStrandingFlags(cmd *cobra.Command) {
	output.AddYesFlag(cmd)
	cmd.Flags().Bool("dry-run", false, "list the hosts that may be cut off, and change nothing")
}

// approve names the hosts that a change may cut off, and asks on a terminal. Without a question of the command's own, it
// asks only if there are such hosts, or may be. With --dry-run, it lists them and does not proceed.
func approve(ui *output.Printer, cmd *cobra.Command, cl *client.Client, change v1.StrandedQuery,
	question string) (proceed bool, err error) {
	hosts, err := awaitLearning(cmd.Context(), ui, cl, change)
	unknown := errors.Is(err, gallery.ErrForbidden)
	if errors.Is(err, gallery.ErrNotFound) { // a node that has the route refuses an empty query as invalid
		if _, probe := cl.StrandedHosts(cmd.Context(), v1.StrandedQuery{}); errors.Is(probe, gallery.ErrNotFound) {
			unknown = true
			err = &gallery.Error{Kind: gallery.ErrNotAllowed, Message: "the node's release does not track what hosts know"}
		}
	}
	if unknown {
		err = fmt.Errorf("cannot tell which hosts would be cut off: %w", err)
	}

	switch dryRun, _ := cmd.Flags().GetBool("dry-run"); {
	case dryRun && err == nil:
		ui.Notef("%s; hosts that may be cut off: %d", output.DryRunNotice, hosts.Total)
		t := output.Table{}
		for _, h := range hosts.Value {
			t.Head = []string{"HOST", "SUBSCRIPTION", "REASON"}
			t.Add(h.Name, h.Subscription, h.Reason)
		}
		return false, ui.Print(hosts, t)
	case dryRun:
		return false, err
	case unknown:
		ui.Warn(err.Error())
	case err != nil && !errors.Is(err, gallery.ErrConflict) && !errors.Is(err, gallery.ErrNotFound): // the change decides on those
		return false, err
	}

	for _, h := range hosts.Value[:min(len(hosts.Value), maxNamedHosts)] {
		ui.Warnf("host %s may be cut off: %s", h.Name, h.Reason)
	}
	if hosts.Total > maxNamedHosts {
		ui.Warnf("%s may be cut off; --dry-run lists them", printable.Count(hosts.Total-maxNamedHosts, "more host"))
	}

	if question == "" && (unknown || hosts.Total > 0) {
		question = "Continue?"
	}
	if question == "" {
		return true, nil
	}
	err = ui.Confirm(cmd, question)
	return err == nil, err
}

// awaitLearning returns the hosts that a change may cut off, once those that are online have had time to catch up.
func awaitLearning(ctx context.Context, ui *output.Printer, cl *client.Client, change v1.StrandedQuery) (v1.StrandedHosts, error) {
	hosts, err := cl.StrandedHosts(ctx, change)
	if hosts.Learning > 0 {
		ui.Notef("waiting up to %s for online hosts to learn the current addresses and CAs", learningTimeout)
	}
	for began := time.Now(); err == nil && hosts.Learning > 0 && time.Since(began) < learningTimeout; {
		if err = backoff.Sleep(ctx, time.Second); err == nil {
			hosts, err = cl.StrandedHosts(ctx, change)
		}
	}
	return hosts, err
}
