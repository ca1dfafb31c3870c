package hostview

import (
	"fmt"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

type nameKey struct {
	subscription gallery.SubscriptionID
	follow       string
}

// name is GALLERY/IMAGE/SELECTOR as the hosts of a subscription see it, regardless of their scopes.
type name struct {
	gallery  string
	image    gallery.ImageName
	selector string

	imageExists bool // followed is set
	exists      bool // so does the channel, if it names one
	followed    state.Followed
	rollout     *gallery.Rollout // the active one, or nil
	undone      string           // see v1.Rollout.UndoneRollout
	releases    map[releaseKey]release
}

type releaseKey struct {
	assignment state.HostAssignment
	region     gallery.RegionName
}

// release is what the hosts of one region and assignment should hold for a name.
type release struct {
	version, root string // empty if nothing is released there
	content       string // as hosts report it
	importing     bool   // its content is not known yet
	pinned        bool
	replicating   bool      // a rollout offers it, but it is not complete in the region
	signed        time.Time // when the version got its newest signature
	incoming      string    // the version that latest will resolve to once it is replicated, if that is another
	obstacle      string    // why these hosts cannot become ready until an operator acts
}

func (f *Fleet) name(sub gallery.SubscriptionID, follow string) *name {
	n := f.names[nameKey{sub, follow}]
	if n != nil {
		return n
	}
	n = &name{releases: map[releaseKey]release{}}
	n.gallery, n.image, n.selector = gallery.SplitFollow(follow)
	n.followed, n.imageExists = f.view.ResolveFollow(sub, follow)
	channel := n.followed.Selector.Channel
	n.exists = n.imageExists && (channel == "" || f.view.Channel(n.followed.Image, channel) != nil)
	if r := f.view.Rollout(n.followed.Image, channel); r.Active() && n.followed.Audience == state.Owner {
		n.rollout = r
	}
	if c := f.view.Channel(n.followed.Image, channel); c != nil && n.followed.Audience == state.Owner {
		// Whoever revokes a version goes on to wait until the hosts have left it.
		if r := f.view.UndoneRollout(c); r != nil && r.Cause != gallery.RolloutByRevocation {
			n.undone = r.Version.String()
		}
	}
	f.names[nameKey{sub, follow}] = n
	return n
}

// release returns what was released for an existing name on a host. That is its pin, the version of its wave or the
// channel's newest unrevoked entry for its region, whether or not it has arrived. Otherwise it is what the name resolves to.
func (f *Fleet) release(n *name, host *gallery.Host, region gallery.RegionName) release {
	assignment := f.view.Assign(host, n.followed, nil)
	out, known := n.releases[releaseKey{assignment, region}]
	if known {
		return out
	}

	image := n.followed.Image
	selector := n.followed.Selector
	audience := n.followed.Audience
	var row *gallery.ImageVersion
	staged := false // no move has included the region yet
	if channel := f.view.Channel(image, selector.Channel); channel != nil {
		row, staged = f.channelTarget(channel, region, audience), len(channel.Stack(region)) == 0
	} else {
		row, _ = f.view.Resolve(image, selector, region, audience)
	}

	if pin := assignment.PinnedTo(f.view); pin != nil {
		row = pin
		out.pinned = true
	} else if offered := assignment.Offered(f.view); offered != nil {
		served, _ := assignment.Resolve(f.view, region)
		row = offered
		out.replicating = served != offered
	} else if selector == (gallery.Selector{}) {
		out.incoming = f.incomingLatest(n.followed, region, row)
	}

	if row != nil {
		out.version = row.Ref.Version.String()
		out.root = f.view.OSRoot(row)
		out.importing = len(row.Imports) > 0
		out.content = f.view.VersionContent(row.Ref)
		for _, signature := range f.view.Signatures(row.Ref) {
			if signature.Created.After(out.signed) {
				out.signed = signature.Created
			}
		}
	}

	switch {
	case f.view.Region(region) == nil:
		out.obstacle = fmt.Sprintf("the cluster has no region %s; correct region in the agent's file", region)
	case row == nil:
		if _, err := f.view.Resolve(image, selector, "", audience); err == nil && !staged && out.incoming == "" {
			out.obstacle = fmt.Sprintf("%s has no version in %s; release one that is replicated there", selector, region)
		}
	case !targets(row, region):
		out.obstacle = fmt.Sprintf("%s is not replicated to %s; add the region with loggia version update", out.version, region)
	case row.ImportFailed():
		out.obstacle = fmt.Sprintf("the import of %s failed; import it again, or move the channel", out.version)
	}

	n.releases[releaseKey{assignment, region}] = out
	return out
}

func targets(row *gallery.ImageVersion, region gallery.RegionName) bool {
	_, targeted := row.Publishing.Target(region)
	return targeted
}

// visible reports whether a version may be offered to an audience, now or once it is replicated.
func (f *Fleet) visible(row *gallery.ImageVersion, audience state.Audience) bool {
	return row != nil && f.view.Withheld(row.Ref, audience) == nil && (audience != state.Consumer || !row.Encrypted())
}

func (f *Fleet) channelTarget(c *gallery.Channel, region gallery.RegionName, audience state.Audience) *gallery.ImageVersion {
	for _, entry := range c.Stack(region) {
		if row := f.view.Version(gallery.VersionRef{ImageRef: c.Image, Version: entry.Version}); f.visible(row, audience) {
			return row
		}
	}
	return nil
}

// incomingLatest returns the version that will replace the present latest once it is replicated to a region, or "".
func (f *Fleet) incomingLatest(n state.Followed, region gallery.RegionName, present *gallery.ImageVersion) string {
	for _, row := range f.view.LatestCandidates(n.Image, region) {
		if row == present {
			break
		}
		if f.visible(row, n.Audience) && len(row.Imports) == 0 && targets(row, region) {
			return row.Ref.Version.String()
		}
	}
	return ""
}
