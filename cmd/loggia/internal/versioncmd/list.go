package versioncmd

import (
	"context"
	"fmt"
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
	"loggia/cmd/loggia/workflow/arm"
	"loggia/internal/clierr"
)

// versionFilter holds the flags of version list. A version must match all that are set.
type versionFilter struct {
	state, region, channel string
	tags                   []string
	olderThan, unusedFor   time.Duration
	last                   int
}

func versionList(env *cli.Env) *cobra.Command {
	var filter versionFilter
	cmd := &cobra.Command{
		Use:   "list [GALLERY[/IMAGE]]",
		Short: "List the versions of an image, of a gallery or of all galleries",
		Long:  "List versions.\n" + imagesHelp,
		Args:  cobra.MaximumNArgs(1),
		Example: "  loggia version list prod/debian --tag tested=yes --last 5\n" +
			"  loggia version list prod --last 1\n" +
			"  loggia version delete $(loggia version list prod/debian --state failed --quiet)",
	}

	f := cmd.Flags()
	f.StringVar(&filter.state, "state", "", "only this state: "+strings.Join(complete.VersionStates, ", "))
	f.StringVar(&filter.region, "region", "", "only versions that target this region")
	f.StringVar(&filter.channel, "channel", "", "only versions that this channel, or latest, resolves to")
	f.StringArrayVar(&filter.tags, "tag", nil, "only versions with this tag: KEY or KEY=VALUE")
	f.DurationVar(&filter.olderThan, "older-than", 0, "only versions published longer ago, such as 90d")
	f.DurationVar(&filter.unusedFor, "unused-for", 0, "only versions neither published nor downloaded within this time")
	f.IntVar(&filter.last, "last", 0, "only the N highest versions of each image that match")
	quiet := f.BoolP("quiet", "q", false, "print only the names; needs an argument")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		set, err := parseImageSet(env, args)
		if err != nil {
			return err
		}
		if *quiet && len(args) == 0 { // its output is usually passed to version delete
			return clierr.Usagef("--quiet needs GALLERY or GALLERY/IMAGE, so that an unset variable cannot select every version")
		}
		if err := input.CheckChoice("state", filter.state, complete.VersionStates...); err != nil {
			return err
		}
		for _, flag := range []string{"older-than", "unused-for", "last"} {
			// A miscalculated shell variable must not select every version for deletion.
			if value := f.Lookup(flag).Value.String(); f.Changed(flag) &&
				(slices.Contains([]string{"0", "0s"}, value) || strings.HasPrefix(value, "-")) {
				return clierr.Usagef("--%s %q: must not be zero or negative; omit the flag to list all", flag, value)
			}
		}

		set.withShared = set.withShared && filter.unusedFor == 0
		list, err := listEach(cmd.Context(), env.UI, cl, set, func(ctx context.Context, g, i string) ([]v1.Version, error) {
			return filter.fetch(ctx, cl, g, i)
		})
		if err != nil {
			return err
		}
		defer describe.NoteOutages(env.UI, list...)

		switch {
		case !*quiet && set.image == "":
			return env.UI.Print(list, describe.VersionOverview(list...))
		case !*quiet:
			return env.UI.Print(list, describe.VersionTable(list...))
		}
		for _, v := range list {
			fmt.Fprintln(env.UI.Out, describe.VersionName(v))
		}
		return nil
	})
	return cmd
}

// fetch returns the versions of one image that match.
func (f versionFilter) fetch(ctx context.Context, cl *client.Client, galleryName, image string) ([]v1.Version, error) {
	l, err := cl.Versions(ctx, galleryName, image)
	if err != nil {
		return nil, err
	}
	if f.unusedFor > 0 && len(l.Value) > 0 && !arm.IsResourceID(l.Value[0].ID) {
		return nil, clierr.Usagef("--unused-for: only a gallery's owner sees its downloads; use --older-than")
	}
	now := time.Now()
	list := slices.DeleteFunc(l.Value, func(v v1.Version) bool { return !f.matches(v, now) })
	if f.last > 0 {
		list = list[max(0, len(list)-f.last):]
	}
	return list, nil
}

func (f versionFilter) matches(v v1.Version, now time.Time) bool {
	if v.Outage != nil { // an outage must not select versions for deletion as failed
		v.State = v.Outage.StateOtherwise
	}
	if describe.OnlyOutage(v.Outage) {
		v.State = describe.Unavailable
	}
	if v.Revocation != nil {
		v.State = "Revoked"
	}
	onChannel := func(c v1.VersionChannel) bool {
		return strings.EqualFold(c.Name, f.channel) && slices.ContainsFunc(c.Regions, func(region string) bool {
			return f.region == "" || strings.EqualFold(region, f.region)
		})
	}
	aliases := append([]v1.VersionChannel{{Name: "latest", Regions: v.LatestIn}}, v.Channels...)
	switch {
	case f.state != "" && !strings.EqualFold(f.state, v.State),
		f.region != "" && !targets(v, f.region),
		f.channel != "" && !slices.ContainsFunc(aliases, onChannel),
		f.olderThan > 0 && now.Sub(v.Published) < f.olderThan,
		f.unusedFor > 0 && min(now.Sub(v.Published), now.Sub(v.LastDownloaded)) < f.unusedFor:
		return false
	}
	return !slices.ContainsFunc(f.tags, func(tag string) bool { return !hasTag(v.Tags, tag) })
}

// hasTag matches KEY or KEY=VALUE. Keys match in any case, as in ARM.
func hasTag(tags map[string]string, tag string) bool {
	wantKey, wantValue, hasValue := strings.Cut(tag, "=")
	for key, value := range tags {
		if strings.EqualFold(key, wantKey) && (!hasValue || value == wantValue) {
			return true
		}
	}
	return false
}
