package versioncmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/internal/printable"
)

// maxNoteWidth limits a note in the table of ls. JSON and loggia status have the whole text.
const maxNoteWidth = 120

// release is a row of ls: the regions in which a version has one state, for one channel or for latest.
type release struct {
	Gallery string   `json:"gallery"`
	Image   string   `json:"image"`
	Channel string   `json:"channel"`
	Version string   `json:"version,omitempty"`
	State   string   `json:"state"`
	Regions []string `json:"regions"`
	Note    string   `json:"note,omitempty"`
}

func Releases(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "ls [GALLERY[/IMAGE]]",
		Short:   "Show what is released where",
		GroupID: cli.GroupRelease,
		Long: `Show the version that each channel, and latest, has in each region, and the newer versions that are not served.
` + imagesHelp + `

The regions of a row serve its version in these states:
  complete     all replicas are complete
  partial      some replicas are not complete
  quarantined  it is hidden from the consumers of the gallery
They do not serve it in these:
  unavailable  no replica there can be read, because of an outage or damage
  rollout      only the hosts in the started waves of a rollout get it
  replicating  it is being replicated
  stuck        its replication or import has an error, or is paused
  untargeted   the channel was moved to it, but it does not target these regions
  revoked      it is revoked
  none         there is no version to serve`,
		Args:    cobra.MaximumNArgs(1),
		Example: "  loggia ls\n  loggia ls prod/debian -o json",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		set, err := parseImageSet(env, args)
		if err != nil {
			return err
		}
		rows, err := listEach(cmd.Context(), env.UI, cl, set, func(ctx context.Context, g, i string) ([]release, error) {
			return fetchReleases(ctx, cl, g, i)
		})
		if err == nil && len(rows) == 0 && env.UI.PrintsTables() {
			defer env.UI.Notef("no images; add one with loggia publish FILE GALLERY/IMAGE/VERSION")
		}
		return output.PrintAll(env.UI, releaseTable, rows, err)
	})
	return cmd
}

func releaseTable(rows ...release) output.Table {
	t := output.Table{Head: []string{"IMAGE", "CHANNEL", "VERSION", "STATE", "REGIONS", "NOTE"}, Secondary: []string{"NOTE"}}
	for _, r := range rows {
		t.Add(r.Gallery+"/"+r.Image, r.Channel, printable.Dash(r.Version), r.State,
			printable.Dash(strings.Join(r.Regions, ",")), printable.Dash(printable.Clip(r.Note, maxNoteWidth)))
	}
	return t
}

// position holds the versions that a channel, or latest, points to in one region. Each of them may be empty.
type position struct {
	region  string
	revoked string // would be served if it were not revoked
	pending string // is served once it is complete
	served  string
}

// imageReleases computes the rows of one image.
type imageReleases struct {
	cl             *client.Client
	gallery, image string
	versions       []v1.Version                // lowest first
	statuses       map[string]v1.VersionStatus // by version; fetched only for those that are not complete
}

func fetchReleases(ctx context.Context, cl *client.Client, galleryName, image string) (rows []release, _ error) {
	channels, err := cl.Channels(ctx, galleryName, image)
	if err != nil {
		return nil, err
	}
	versions, err := cl.Versions(ctx, galleryName, image)
	if err != nil {
		return nil, err
	}

	r := imageReleases{cl, galleryName, image, versions.Value, map[string]v1.VersionStatus{}}
	if len(r.versions) > 0 { // use the names as the cluster spells them, not as the user typed them
		r.gallery = r.versions[0].Gallery
		r.image = r.versions[0].Image
	}

	for _, c := range channels.Value {
		if c.Rollout != nil {
			rows = append(rows, release{
				Gallery: r.gallery,
				Image:   r.image,
				Channel: c.Name,
				Version: c.Rollout.Version,
				State:   "rollout",
				Regions: []string{},
				Note:    c.Rollout.State,
			})
		}
		rows = append(rows, r.rows(ctx, c.Name, r.channelPositions(c))...)
	}
	return append(rows, r.rows(ctx, "latest", r.latestPositions())...), ctx.Err()
}

// channelPositions returns a channel's position in each region. For a region that serves nothing, it omits a revoked or
// pending version that does not target the region. The exception is a complete pending version of a channel that no
// region serves, which is shown as untargeted.
func (r imageReleases) channelPositions(c v1.Channel) (positions []position) {
	servedSomewhere := slices.ContainsFunc(c.Regions, func(at v1.ChannelRegion) bool { return at.Version != "" })
	for _, at := range c.Regions {
		p := position{region: at.Name, revoked: at.Revoked, pending: at.Pending, served: at.Version}
		if at.Version == "" && !targets(r.version(at.Revoked), at.Name) {
			p.revoked = ""
		}
		if at.Version == "" && at.NotTargeted && (servedSomewhere || r.version(at.Pending).State != "Completed") {
			p.pending = ""
		}
		positions = append(positions, p)
	}
	return positions
}

// latestPositions finds each region's latest, and the highest revoked and the highest incomplete version above it.
func (r imageReleases) latestPositions() (positions []position) {
	for _, v := range slices.Backward(r.versions) {
		for _, target := range v.TargetRegions {
			i := slices.IndexFunc(positions, func(p position) bool { return p.region == target.Name })
			if i < 0 {
				i = len(positions)
				positions = append(positions, position{region: target.Name})
			}
			switch p := &positions[i]; {
			case p.served != "":
			case slices.Contains(v.LatestIn, target.Name):
				p.served = v.Name
			case v.ExcludedIn(target.Name), v.SkippedByLatest:
			case v.Revocation != nil:
				p.revoked = cmp.Or(p.revoked, v.Name)
			default:
				p.pending = cmp.Or(p.pending, v.Name)
			}
		}
	}
	return positions
}

// rows groups the regions of one channel by version and state, with the highest version first.
func (r imageReleases) rows(ctx context.Context, channel string, positions []position) (rows []release) {
	slices.SortFunc(positions, func(a, b position) int { return cmp.Compare(a.region, b.region) })
	for _, p := range positions {
		for _, version := range []string{p.revoked, p.pending, p.served} {
			if version == "" {
				continue
			}
			state, note := r.state(ctx, r.version(version), p)
			if failedOn := r.version(version).FailedRollout; failedOn != "" && state != "revoked" {
				note = strings.TrimSuffix("its rollout failed on "+failedOn+"; "+note, "; ")
			}
			i := slices.IndexFunc(rows, func(row release) bool {
				return row.Version == version && row.State == state && row.Note == note
			})
			if i < 0 {
				i = len(rows)
				rows = append(rows, release{r.gallery, r.image, channel, version, state, nil, note})
			}
			rows[i].Regions = append(rows[i].Regions, p.region)
		}
	}
	if len(rows) == 0 {
		return []release{{Gallery: r.gallery, Image: r.image, Channel: channel, State: "none", Regions: []string{}}}
	}
	slices.SortStableFunc(rows, func(a, b release) int { return cmp.Compare(r.index(b.Version), r.index(a.Version)) })
	return rows
}

// state returns the state of one of a position's versions, and the reason for it.
func (r imageReleases) state(ctx context.Context, v v1.Version, p position) (state, note string) {
	switch {
	case v.Revocation != nil:
		return "revoked", v.Revocation.Reason
	case v.Name == p.revoked:
		return "revoked", ""
	case v.Name == p.served && v.Quarantine != nil:
		return "quarantined", v.Quarantine.Details
	case v.Name != p.served && !targets(v, p.region):
		return "untargeted", ""
	}
	complete := v.State == "Completed"
	obstacle := ""
	if !complete {
		complete, obstacle = replication.RegionOutlook(r.status(ctx, v), p.region)
	}
	switch {
	case v.Name == p.served && complete:
		return "complete", ""
	case v.Name == p.served && unreadableIn(r.status(ctx, v), p.region):
		return "unavailable", obstacle
	case v.Name == p.served:
		return "partial", obstacle
	case obstacle != "":
		return "stuck", obstacle
	}
	return "replicating", ""
}

// unreadableIn reports whether all of a region's replicas of some disk have failed.
func unreadableIn(s v1.VersionStatus, region string) bool {
	usable := map[string]bool{} // by disk
	for _, r := range s.Regions {
		for _, replica := range r.Replicas {
			if r.Region == region {
				usable[replica.Disk] = usable[replica.Disk] || replica.State != "Failed"
			}
		}
	}
	return slices.Contains(slices.Collect(maps.Values(usable)), false)
}

// status returns the state of a version's replicas, and caches it. If the request fails, the result has the error as
// its failure reason, so that the version does not look healthy.
func (r imageReleases) status(ctx context.Context, v v1.Version) v1.VersionStatus {
	s, ok := r.statuses[v.Name]
	if !ok {
		var err error
		if s, err = r.cl.VersionStatus(ctx, r.gallery, r.image, v.Name); err != nil {
			s = v1.VersionStatus{Reason: "status unknown", LastError: err.Error()}
		}
		r.statuses[v.Name] = s
	}
	return s
}

func (r imageReleases) index(version string) int {
	return slices.IndexFunc(r.versions, func(v v1.Version) bool { return v.Name == version })
}

// version returns the version with the given name. If it is not in the list, because it was just deleted, only the Name
// of the result is set.
func (r imageReleases) version(name string) v1.Version {
	if i := r.index(name); i >= 0 {
		return r.versions[i]
	}
	return v1.Version{Name: name}
}

func targets(v v1.Version, region string) bool {
	return slices.ContainsFunc(v.TargetRegions, func(r v1.TargetRegion) bool { return strings.EqualFold(r.Name, region) })
}
