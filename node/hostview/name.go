package hostview

import (
	"slices"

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
	wanted      map[gallery.RegionName]release
}

// release identifies a version. It is zero for none.
type release struct{ version, root string }

func (f *Fleet) name(sub gallery.SubscriptionID, follow string) *name {
	n := f.names[nameKey{sub, follow}]
	if n != nil {
		return n
	}
	n = &name{wanted: map[gallery.RegionName]release{}}
	n.gallery, n.image, n.selector = gallery.SplitFollow(follow)
	n.followed, n.imageExists = state.ResolveFollow(f.view, sub, follow)
	channel := n.followed.Selector.Channel
	n.exists = n.imageExists && (channel == "" || f.view.Channel(n.followed.Image, channel) != nil)
	f.names[nameKey{sub, follow}] = n
	return n
}

// wanted returns what a name resolves to in a region, once the replications to that region have finished.
func (f *Fleet) wanted(n *name, region gallery.RegionName) release {
	out, known := n.wanted[region]
	if known {
		return out
	}
	latest := n.followed.Selector == gallery.Selector{}
	for _, row := range f.candidates(n.followed, region) {
		if row == nil || len(row.Imports) > 0 || f.view.Withheld(row.Ref, n.followed.Audience) != nil ||
			n.followed.Audience == state.Consumer && row.Encrypted() {
			continue
		}
		if _, targeted := row.Publishing.Target(region); targeted && !(latest && row.Publishing.ExcludedFromLatest(region)) {
			out = release{row.Ref.Version.String(), state.OSRoot(f.view, row)}
			break
		}
	}
	n.wanted[region] = out
	return out
}

// candidates lists the versions that a selector may resolve to, by preference. Deleted ones are nil.
func (f *Fleet) candidates(n state.Followed, region gallery.RegionName) (rows []*gallery.ImageVersion) {
	add := func(number gallery.Version) {
		rows = append(rows, f.view.Version(gallery.VersionRef{ImageRef: n.Image, Version: number}))
	}
	switch {
	case n.Selector.Number != nil:
		add(*n.Selector.Number)
	case n.Selector.Channel == "":
		rows = f.view.Versions(n.Image)
		slices.Reverse(rows)
	default:
		if channel := f.view.Channel(n.Image, n.Selector.Channel); channel != nil {
			for _, entry := range channel.Stack(region) {
				add(entry.Version)
			}
		}
	}
	return rows
}
