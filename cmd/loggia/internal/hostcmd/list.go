package hostcmd

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/hostreport"
	"loggia/internal/printable"
)

const (
	pageSize      = 1000
	maxErrorWidth = 100 // in the list; host show has the whole text
)

func list(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [GALLERY/IMAGE[/VERSION]]",
		Short: "List hosts, with their versions and state",
		Args:  cobra.MaximumNArgs(1),
		Long: `List hosts. With a version number, list those that hold it. With a channel or latest, list those that follow it.

A host is new until its agent makes contact, and then ready, updating, failed or offline. An offline host is shown
with its last report. A ready host has the version that is released to it, which is the old one until a rollout
reaches it. --state revoked selects the hosts that have not yet withdrawn a revoked version, and --state away those
that have used the nodes of another region for 10 minutes. A note marks an agent that is older than the release
before the node's.`,
		Example: "  loggia host list golden/debian/stable --label site=berlin\n  loggia host list --state failed",
	}
	cmd.Flags().StringArray("label", nil, "only hosts with this KEY=VALUE")
	state := cmd.Flags().String("state", "", "only this state: "+strings.Join(complete.HostStates, ", "))
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		labels, err := input.Labels(cmd, "label")
		if err = cmp.Or(err, input.CheckChoice("state", *state, complete.HostStates...)); err != nil {
			return err
		}
		query := v1.HostQuery{Labels: labels, State: *state, Limit: pageSize}
		if len(args) > 0 {
			if _, err := param.SplitName(args[0], min(max(strings.Count(args[0], "/")+1, 2), 3)); err != nil {
				return err
			}
			query.Image = args[0]
		}
		hosts := []v1.Host{}
		var page v1.HostList
		for first := true; first || page.Next != ""; first = false {
			query.After = page.Next
			if page, err = cl.Hosts(cmd.Context(), query); err != nil {
				return err
			}
			hosts = append(hosts, page.Value...)
		}
		if err := env.UI.Print(hosts, table(hosts, query.Image)); err != nil || !env.UI.PrintsTables() {
			return err
		}
		env.UI.Notef("%s", describe.HostCounts(page.Counts))
		return nil
	})
	return cmd
}

// table has a row for each name that a host follows. image restricts them to one image or channel.
func table(hosts []v1.Host, image string) output.Table {
	if i := strings.LastIndexByte(image, '/'); i >= 0 && !param.InvalidVersion(image[i+1:]) {
		image = image[:i]
	}
	t := output.Table{Head: []string{"HOST", "STATE", "FOLLOWS", "CURRENT", "ALSO HOLDS", "CONTACT", "NOTE"}}
	now := time.Now()
	for _, h := range hosts {
		images := slices.DeleteFunc(slices.Clone(h.Images), func(i v1.HostImage) bool {
			return image != "" && !strings.HasPrefix(strings.ToLower(i.Follow)+"/", strings.ToLower(image)+"/")
		})
		if len(images) == 0 {
			images = []v1.HostImage{{State: h.State}}
		}
		for _, i := range images {
			state := i.State
			if h.State == v1.HostOffline {
				state = h.State
			}
			t.Add(h.Name, state, printable.Dash(i.Follow), printable.Dash(i.Current), printable.Dash(describe.Abbreviate(otherVersions(i))),
				lastContact(h, now), note(h, i))
		}
	}
	return t
}

func otherVersions(i v1.HostImage) (versions []string) {
	for _, v := range i.Versions {
		if v.Withdrawn {
			v.Version += " (withdrawn)"
		}
		if v.Version != i.Current {
			versions = append(versions, v.Version)
		}
	}
	return versions
}

// note lists what needs attention, the most urgent first.
func note(h v1.Host, i v1.HostImage) string {
	var notes []string
	if len(i.Revoked) > 0 {
		notes = append(notes, "holds revoked "+strings.Join(i.Revoked, ", "))
	}
	if h.Duplicate {
		notes = append(notes, "several agents use its credential")
	}

	if i.State == v1.HostFailed || i.Error != "" {
		notes = append(notes, shortFailure(i))
	} else if i.Unreleased {
		notes = append(notes, "nothing is released for it")
	} else if i.Window != "" {
		notes = append(notes, i.Target+" waits for the window "+i.Window)
	} else if i.Wanted != "" && i.Wanted != i.Current {
		notes = append(notes, "needs "+i.Wanted)
	}

	if i.Pinned {
		notes = append(notes, "pinned")
	} else if i.Wave > 0 {
		notes = append(notes, fmt.Sprint("wave ", i.Wave))
	}
	if i.AwaitsRollout != "" {
		notes = append(notes, "awaits the rollout of "+i.AwaitsRollout)
	}

	if h.ServedFrom != "" {
		notes = append(notes, "downloads from "+h.ServedFrom+" instead of "+h.Region)
	}
	if i.Halted {
		notes = append(notes, "the rollout of "+i.Current+" is halted")
	}
	if h.OldAgent {
		notes = append(notes, "old agent "+printable.Line(h.Agent))
	}
	return strings.Join(notes, "; ")
}

// shortFailure keeps the last line of a check, which is its verdict.
func shortFailure(i v1.HostImage) string {
	text := printable.Line(describe.HostFailure(i))
	if i.ErrorCode != v1.ReportErrorCheck {
		return hostreport.Shorten(text, maxErrorWidth)
	}
	return text
}

func show(env *cli.Env) *cobra.Command {
	cmd := named(env, "show", "Show a host's versions, state, last error and recent events", "")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		host, err := cl.Host(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return env.UI.Print(host, details(host))
	})
	return cmd
}

func details(h v1.Host) (t output.Table) {
	t.Detail("Host", h.Name)
	t.Detail("State", h.State)
	if h.Duplicate {
		t.Detail("Warning", "several agents use this credential; add a host for each machine, and run loggia host rotate "+h.Name)
	}

	t.Detail("Scope", strings.Join(h.Scope, ", "))
	if len(h.Lapsed) > 0 {
		t.Detail("Warning", strings.Join(h.Lapsed, ", ")+" was deleted or is no longer shared; set the scope again with loggia host update")
	}
	t.Detail("Labels", output.OrNone(describe.TagLines(h.Labels))...)
	t.Detail("Pinned", describe.TagLines(h.Pins)...)

	contact := lastContact(h, time.Now())
	if h.LastContactUncertain {
		contact = printable.Time(h.LastContact) + " or later; the current leader has not heard from it yet"
	} else if !h.LastContact.IsZero() {
		contact = fmt.Sprintf("%s (%s)", printable.Time(h.LastContact), contact)
	}
	t.Detail("Last contact", contact)
	t.Detail("Region", h.Region)
	if h.ServedFrom != "" {
		t.Detail("Warning", "it downloads from "+h.ServedFrom+"; check that a node of "+h.Region+" runs, and that the host reaches it")
	}

	t.Detail("Machine", h.Hostname)
	t.Detail("Agent", strings.TrimSpace(h.Agent+" "+h.Platform))
	if h.OldAgent {
		t.Detail("Warning", "its agent is old; upgrade it. It still gets releases and revocations, but may lack newer features")
	}
	t.Detail("Addresses", strings.Join(h.Addresses, ", "))
	t.Detail("Trusted CAs", strings.Join(h.TrustedCAs, ", "))
	t.Detail("Also trusts", otherCAsText[h.OtherCAs])

	for _, i := range h.Images {
		t.Detail("Follows", fmt.Sprintf("%s (%s): %s", i.Follow, i.Driver, i.State))
		t.Detail("  Current", cmp.Or(i.Current, "none"))
		if i.Wanted != i.Current {
			t.Detail("  Wanted", cmp.Or(i.Wanted, "none"))
		}
		if i.Wave > 0 {
			t.Detail("  Rollout", fmt.Sprint("wave ", i.Wave))
		}
		if i.AwaitsRollout != "" {
			t.Detail("  Awaits", "the rollout of "+i.AwaitsRollout)
		}
		if i.Window != "" {
			t.Detail("  Waits for", "its download window, "+i.Window)
		}
		if version := h.Pins[path.Dir(i.Follow)]; version != "" && !i.Pinned && !i.Retired {
			t.Detail("  Warning", "the pin has no effect, since "+version+" is revoked or was pinned for another channel")
		}

		if i.Check == gallery.HostCheckPassed { // an error below is about another version
			i.Check += " for " + i.Current
		}
		t.Detail("  Check", i.Check)
		t.Detail("  Obstacle", i.Obstacle)
		t.Detail("  Also holds", strings.Join(otherVersions(i), ", "))
		t.Detail("  Revoked", strings.Join(i.Revoked, ", "))
		addError(&t, i)
	}

	t.Detail("Events", eventLines(h)...)
	return t
}

var otherCAsText = map[string]string{
	v1.OtherCAsSystem:  "the system's CAs, except this cluster's retired ones",
	v1.OtherCAsMore:    "further CAs of its file",
	v1.OtherCAsUnknown: "the CAs of its file, perhaps a retired one; upgrade the agent to list them",
}

func lastContact(h v1.Host, now time.Time) string {
	if h.LastContactUncertain {
		return "unknown"
	}
	return printable.Ago(h.LastContact, now)
}
