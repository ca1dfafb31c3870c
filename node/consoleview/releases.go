package consoleview

import (
	"cmp"
	"context"
	"slices"
	"time"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// releasePageSize is small because an image has a row for each channel.
const releasePageSize = 10

// released is an image of the overview. Its releases are computed only if it is on the requested page.
type released struct {
	console.Match
	changed  time.Time
	releases func() []console.Release
	rollouts map[string]*v1.Rollout // by the name of the release
	failing  int                    // releases with a halted rollout, or with hosts that fail or hold a revoked version
}

// Releases lists the images of all subscriptions and those shared with the caller: the failing ones first, and then
// the most recently changed.
func (s Views) Releases(ctx context.Context, q console.Query) (console.Page[console.ReleasedImage], error) {
	r := s.reader(ctx)
	all := slices.DeleteFunc(append(s.ownReleases(ctx, r), s.sharedReleases(ctx, r)...), func(i released) bool {
		return !matches(q.Search, nil, displayPath(i.Names))
	})
	err := s.addRollouts(ctx, r, q.Subscription, all)
	slices.SortStableFunc(all, func(a, b released) int { return cmp.Or(b.failing-a.failing, b.changed.Compare(a.changed)) })
	return pagedBy(releasePageSize, all, q.Page, func(image released) console.ReleasedImage {
		releases := image.releases()
		for i := range releases {
			releases[i].Rollout = image.rollouts[releases[i].Name]
		}
		return console.ReleasedImage{Match: image.Match, Releases: releases}
	}), err
}

func (s Views) ownReleases(ctx context.Context, r *reader) (out []released) {
	for _, g := range r.view.Galleries("") {
		images := slices.DeleteFunc(r.images(g), func(i *gallery.Image) bool { return !r.readsChannels(i) })
		if len(images) == 0 || s.Reads.Fresh(ctx, g.Ref) != nil {
			continue
		}

		for _, image := range images {
			versions := r.view.Versions(image.Ref)
			if len(versions) == 0 {
				continue
			}
			changed := versions[len(versions)-1].Created
			for _, c := range r.view.Channels(image.Ref) {
				if c.Updated.After(changed) {
					changed = c.Updated
				}
			}

			match := console.Match{Subscription: string(g.Ref.Subscription), Names: []string{string(g.Ref.Gallery), imageName(image.Ref)}}
			out = append(out, released{
				Match:   match,
				changed: changed,
				releases: func() []console.Release {
					channels, _ := s.Definitions.Channels(ctx, image.Ref) // none if the image was just deleted
					releases := append(channelReleases(channels), latestRelease(r.view, image.Ref))
					for _, release := range releases {
						for i, served := range release.Serves {
							release.Serves[i].FailedRollout = failedRollout(r.view, image.Ref, served.Version)
						}
					}
					return releases
				},
			})
		}
	}
	return out
}

// sharedReleases leaves out community galleries, which anyone can publish.
func (s Views) sharedReleases(ctx context.Context, r *reader) (out []released) {
	for _, image := range s.sharedImages(ctx, r, gallery.SharedDirect) {
		latest, err := s.Sharing.SharedVersion(ctx, image.Ref, resource.SharedQuery{Listing: true})
		channels, _ := s.Sharing.SharedChannels(ctx, image.Ref, resource.SharedQuery{})
		releases := channelReleases(channels)
		if err == nil {
			releases = append(releases, console.Release{
				Name:    latestName,
				Changed: latest.Published,
				Serves:  []console.Served{{Version: latest.Ref.Version, Regions: len(latest.Regions)}},
			})
		}
		if len(releases) > 0 {
			match := console.Match{Names: []string{image.Ref.Gallery.String(), image.Ref.Image}}
			out = append(out, released{Match: match, changed: latest.Published, releases: func() []console.Release { return releases }})
		}
	}
	return out
}

var latestName = gallery.Selector{}.String()

func channelReleases(channels []v1.Channel) (out []console.Release) {
	for _, c := range channels {
		release := console.Release{Name: c.Name, Changed: c.Updated}
		for _, region := range c.Regions {
			release.Serves = countRegion(release.Serves, region.Version)
			if !region.NotTargeted {
				release.Pending = countRegion(release.Pending, region.Pending)
			}
		}
		out = append(out, release)
	}
	return out
}

func latestRelease(v *state.View, image gallery.ImageRef) console.Release {
	release := console.Release{Name: latestName}
	for _, region := range v.Regions() {
		if row, err := v.Resolve(image, gallery.Selector{}, region.Name, state.Owner); err == nil {
			release.Serves = countRegion(release.Serves, row.Ref.Version.String())
			if row.Created.After(release.Changed) {
				release.Changed = row.Created
			}
		}
	}
	return release
}

// failedRollout returns the channel on which a version's rollout has failed, or "".
func failedRollout(v *state.View, image gallery.ImageRef, version string) string {
	number, _ := gallery.ParseVersion(version) // it is the text of a Version
	return string(v.RolloutOutcome(gallery.VersionRef{ImageRef: image, Version: number}).FailedOn)
}

// countRegion adds one region to a version's count. It ignores the empty version.
func countRegion(all []console.Served, version string) []console.Served {
	if i := slices.IndexFunc(all, func(s console.Served) bool { return s.Version == version }); i >= 0 {
		all[i].Regions++
	} else if version != "" {
		all = append(all, console.Served{Version: version, Regions: 1})
	}
	return all
}

// mirrorProblems lists the caller's failing mirrors, and says why the caller's mirrors wait, if they do.
func (r *reader) mirrorProblems(now time.Time) (failing []console.FailingMirror, waiting string) {
	for _, m := range r.view.Mirrors("") {
		if !r.readsImage(r.view.Image(m.Image)) {
			continue
		}
		waiting = r.view.MirrorWait()
		if problem := r.view.MirrorProblem(m, now); problem != "" {
			failing = append(failing, console.FailingMirror{
				Error: problem,
				Match: console.Match{
					Subscription: string(m.Image.Subscription),
					Names:        []string{string(m.Image.Gallery), string(m.Image.Image)},
				},
			})
		}
	}
	return failing, waiting
}
