package hostview

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Rollouts returns the progress of each existing channel or latest that a subscription's hosts follow, by name. A
// channel that the query names need not exist. A new host counts for every name in its scope.
func (f *Fleet) Rollouts(sub gallery.SubscriptionID, q Query) ([]v1.Rollout, error) {
	if q.byNumber() {
		return nil, invalid("image", "%q names a version; a rollout is that of a channel or latest", q.Image)
	}
	type key string
	return slices.Clone(state.Derive(f.view, key(fmt.Sprintf("%q %q %q %q", sub, q.Image, q.Search, q.Labels)),
		func(v *state.View) []v1.Rollout { return New(v).rollouts(sub, q) })), nil
}

func (f *Fleet) rollouts(sub gallery.SubscriptionID, q Query) []v1.Rollout {
	rollouts := map[string]*v1.Rollout{}
	byName := map[*name]*v1.Rollout{}
	rolloutOf := func(follow string) *v1.Rollout {
		n := f.name(sub, follow)
		r, known := byName[n]
		if !known && n.imageExists && n.followed.Selector.Number == nil && (n.exists || q.selector != nil) {
			text := f.canonical(n)
			if rollouts[text] == nil {
				rollouts[text] = &v1.Rollout{
					Follow:   text,
					Versions: map[string]int{},
					ByWanted: map[string]v1.HostCounts{},
					Regions:  map[string]string{},
					Waves:    Active(n.rollout),

					UndoneRollout: n.undone,
				}
			}
			r = rollouts[text]
		}
		byName[n] = r
		return r
	}

	if q.selector != nil {
		rolloutOf(q.Image)
	}

	include := f.reportFilter(sub, &q)
	newHosts := map[string]int{}
	for host := range f.view.Hosts(sub) {
		if !q.matchesHost(host) {
			continue
		}
		s := f.summarize(host, include)
		if s.status == nil {
			f.countScopes(host, newHosts)
		}
		s.images = slices.DeleteFunc(s.images, func(e evaluation) bool { return e.report.Retired })
		if len(s.images) == 0 && q.selector != nil && f.willFollow(s, f.name(sub, q.Image)) {
			s.images = []evaluation{f.evaluateName(host, s.status, &gallery.HostImage{Follow: q.Image})}
		}

		var counted []*v1.Rollout
		for _, e := range s.images {
			if r := rolloutOf(e.report.Follow); r != nil && !slices.Contains(counted, r) {
				counted = append(counted, r)
				// A host may install one name with several drivers.
				others := func(e evaluation) bool { return rolloutOf(e.report.Follow) != r }
				f.addToRollout(r, summary{host, s.status, slices.DeleteFunc(slices.Clone(s.images), others)})
			}
		}
	}

	out := []v1.Rollout{}
	for _, text := range slices.Sorted(maps.Keys(rollouts)) {
		r := rollouts[text]
		g, image, _ := gallery.SplitFollow(strings.ToLower(text))
		r.Counts.New = newHosts[g] + newHosts[g+"/"+string(image)]
		r.Counts.Total += r.Counts.New
		if r.Counts.Total+r.Counts.Pinned > 0 || r.Waves != nil {
			r.Wanted = slices.SortedFunc(maps.Keys(r.ByWanted), compareVersions)
			out = append(out, *r)
		}
	}
	return out
}

// willFollow reports whether one of a host's patterns matches a name, on which the host may not have reported yet.
func (f *Fleet) willFollow(s summary, n *name) bool {
	return s.status != nil && n.exists && f.reads(s.host, n) && slices.ContainsFunc(strings.Fields(s.status.Agent.Patterns),
		func(pattern string) bool { return strings.EqualFold(pattern, n.gallery+"/*/"+n.selector) })
}

// refusedMatches expands the patterns (GALLERY/*/CHANNEL) for which a host reports an error. It returns a failed evaluation
// for each image that such a pattern matches, if the image has a released version and the host does not report on it.
func (f *Fleet) refusedMatches(s summary, include func(*gallery.Host, *gallery.HostImage) bool) (refused []evaluation) {
	for _, pattern := range s.status.Images {
		if pattern.Error == "" {
			continue
		}
		galleryName, star, selector := gallery.SplitFollow(pattern.Follow)
		g, _ := f.view.HostGallery(s.host.Ref.Subscription, galleryName)
		if star != "*" || g == nil {
			continue
		}
		for _, image := range f.view.Images(g.Ref) {
			r := &gallery.HostImage{Follow: galleryName + "/" + string(image.Ref.Image) + "/" + selector, Driver: pattern.Driver}
			if len(refused) == v1.MaxSyncMatches || !include(s.host, r) || slices.ContainsFunc(s.status.Images,
				func(i gallery.HostImage) bool {
					return !i.Retired && i.Driver == r.Driver && strings.EqualFold(i.Follow, r.Follow)
				}) {
				continue
			}
			if e := f.evaluateName(s.host, s.status, r); e.version != "" {
				e.state = v1.HostFailed
				e.refused = true
				e.obstacle = "its pattern " + pattern.Follow + " cannot take this image; see loggia host show " + s.host.Ref.Name
				refused = append(refused, e)
			}
		}
	}
	return refused
}

// canonical spells an existing name as its resources do.
func (f *Fleet) canonical(n *name) string {
	image := n.followed.Image
	galleryName := string(image.Gallery)
	if _, shared := gallery.ParseSharedName(n.gallery); shared {
		sharedName, _ := f.view.Gallery(image.GalleryRef).SharedName()
		galleryName = sharedName.String()
	}
	return galleryName + "/" + string(image.Image) + "/" + n.followed.Selector.String()
}

// countScopes counts a host for each gallery in its scope, and for each image of another gallery, by lower-case name.
func (f *Fleet) countScopes(host *gallery.Host, counts map[string]int) {
	var live []string
	for _, s := range host.Scope {
		if text := strings.ToLower(s.String()); f.granted(host, s) && !slices.Contains(live, text) {
			live = append(live, text)
		}
	}
	for _, text := range live {
		if g, _, isImage := strings.Cut(text, "/"); !isImage || !slices.Contains(live, g) {
			counts[text]++
		}
	}
}

func (f *Fleet) addToRollout(r *v1.Rollout, s summary) {
	if s.pinned() {
		s.addMarksTo(&r.Counts)
		return
	}

	wanted := s.images[0].version                    // the same for all drivers
	if r.Waves != nil && wanted != r.Waves.Version { // its wave is still to come
		wanted = r.Waves.Version
		for i, e := range s.images {
			if len(e.revoked) == 0 && !e.refused { // a failed withdrawal still counts
				s.images[i].state = v1.HostUpdating
			}
		}
	}
	s.addTo(&r.Counts)

	awaited := s
	if incoming := s.images[0].incoming; incoming != "" {
		wanted, awaited.images = incoming, nil // no host can have it yet
	}
	if wanted != "" {
		counts := r.ByWanted[wanted]
		awaited.addTo(&counts)
		r.ByWanted[wanted] = counts
	}
	if region := s.status.Agent.Region; wanted != "" && f.view.Region(region) != nil {
		r.Regions[string(region)] = wanted
	}

	for i, e := range s.images {
		current := e.report.Current
		_, err := gallery.ParseVersion(current) // readers of the image see no other text from hosts
		if err == nil && !slices.ContainsFunc(s.images[:i], func(o evaluation) bool { return o.report.Current == current }) {
			r.Versions[current]++
		}
	}
}

func compareVersions(a, b string) int {
	x, _ := gallery.ParseVersion(a)
	y, _ := gallery.ParseVersion(b)
	return x.Compare(y)
}
