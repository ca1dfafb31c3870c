package hostview

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/paging"
)

// The sizes of a page.
const (
	defaultLimit = 100
	maxLimit     = 1000
	maxPageBytes = 1 << 20 // of JSON; the host that exceeds it is the last
)

// The values of HostQuery.State that are not states.
const (
	filterRevoked   = "revoked"
	filterDuplicate = "duplicate"
	filterPinned    = "pinned"
	filterAway      = "away"
)

var filters = []string{v1.HostNew, v1.HostOffline, v1.HostFailed, v1.HostUpdating, v1.HostReady,
	filterRevoked, filterDuplicate, filterPinned, filterAway}

// Query is a valid v1.HostQuery.
type Query struct {
	v1.HostQuery
	// About is the gallery or image in HostQuery.Image, or zero.
	About gallery.HostScope

	selector *gallery.Selector
}

func invalid(field, format string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: fmt.Sprintf(format, args...)}
}

// ParseQuery checks a query.
func ParseQuery(in v1.HostQuery) (Query, error) {
	q := Query{HostQuery: in}
	q.Limit = cmp.Or(in.Limit, defaultLimit)
	q.Search = strings.ToLower(in.Search)
	switch {
	case q.Limit < 1 || q.Limit > maxLimit:
		return q, invalid("limit", "%d must be 1 to %d", in.Limit, maxLimit)
	case q.State != "" && !slices.Contains(filters, q.State):
		return q, invalid("state", "%.40q must be one of %s", in.State, strings.Join(filters, ", "))
	}
	if in.Image != "" {
		parts := strings.SplitN(in.Image, "/", 3)
		var err error
		q.About, err = gallery.ParseHostScope(strings.Join(parts[:min(len(parts), 2)], "/"))
		if err == nil && len(parts) == 3 {
			q.selector = new(gallery.Selector)
			*q.selector, err = gallery.ParseSelector(parts[2])
		}
		if err != nil {
			return q, invalid("image", "%.200q must be GALLERY, GALLERY/IMAGE or GALLERY/IMAGE/VERSION, "+
				"where VERSION is a number, a channel or latest", in.Image)
		}
	}
	return q, gallery.CheckHostLabels(in.Labels)
}

// Channel returns the channel that the query is about, or "".
func (q *Query) Channel() gallery.ChannelName {
	if q.selector == nil {
		return ""
	}
	return q.selector.Channel
}

func (q *Query) byNumber() bool { return q.selector != nil && q.selector.Number != nil }

func (q *Query) matchesHost(host *gallery.Host) bool {
	for key, want := range q.Labels {
		if got, ok := host.Labels[key]; !ok || got != want {
			return false
		}
	}
	return strings.Contains(host.Ref.Name, q.Search)
}

// overlaps reports whether an entry of a scope has an image in common with the query.
func (q *Query) overlaps(s gallery.HostScope) bool {
	return s.Includes(q.About.Gallery, q.About.Image) || q.About.Includes(s.Gallery, s.Image)
}

func (q *Query) matchesState(s summary) bool {
	switch q.State {
	case filterRevoked:
		return s.holdsRevoked()
	case filterDuplicate:
		return s.duplicate()
	case filterAway:
		return s.away()
	case filterPinned:
		return s.pinned()
	}
	return q.State == "" || q.State == s.state()
}

// reportFilter returns whether a report is about the query's image. A report outside its host's scope never is, so that
// a host cannot affect the rollouts of other images. A host whose scope has lapsed or shrunk still counts.
func (f *Fleet) reportFilter(sub gallery.SubscriptionID, q *Query) func(*gallery.Host, *gallery.HostImage) bool {
	var number, root string
	if q.byNumber() {
		number = q.selector.String()
		if n := f.name(sub, q.Image); n.imageExists {
			root = f.root(gallery.VersionRef{ImageRef: n.followed.Image, Version: *q.selector.Number})
		}
	}
	return func(host *gallery.Host, r *gallery.HostImage) bool {
		n := f.name(sub, r.Follow)
		switch {
		case q.Image != "" && !q.About.Includes(n.gallery, n.image) || !follows(host, n, r):
			return false
		case q.byNumber():
			return f.reads(host, n) && r.Holds(number, root)
		}
		return q.selector == nil || !r.Retired && strings.EqualFold(n.selector, q.selector.String())
	}
}

// List returns a page of a subscription's hosts. With an image in the query, hosts have only the reports about it.
// If restricted is set, they have nothing else about their machines and other galleries either.
func (f *Fleet) List(sub gallery.SubscriptionID, q Query, restricted bool) v1.HostList {
	out := v1.HostList{Value: []v1.Host{}}
	pager := paging.Pager{Limit: q.Limit}
	pageBytes := 0
	var include func(*gallery.Host, *gallery.HostImage) bool
	if q.Image != "" {
		include = f.reportFilter(sub, &q)
	}

	for host := range f.view.Hosts(sub) {
		if !q.matchesHost(host) {
			continue
		}
		s := f.summarize(host, include)
		mayFollow := func(entry gallery.HostScope) bool { return q.overlaps(entry) && f.granted(host, entry) }
		if q.Image != "" && len(s.images) == 0 && (s.status != nil || q.byNumber() || !slices.ContainsFunc(host.Scope, mayFollow)) {
			continue
		}

		switch s.addTo(&out.Counts); {
		case host.Ref.Name <= q.After || !q.matchesState(s):
		case !pager.Add(host.Ref.Name):
			out.Next = pager.Next()
		default:
			var described v1.Host
			if restricted {
				described = f.describeRestricted(s, &q)
			} else {
				described = f.describe(s)
			}
			encoded, _ := json.Marshal(described) // only its size matters
			out.Value = append(out.Value, described)
			pageBytes = pageBytes + len(encoded)
			if pageBytes >= maxPageBytes {
				pager.Close()
			}
		}
	}
	return out
}

func (f *Fleet) describeRestricted(s summary, q *Query) v1.Host {
	host := *s.host
	host.Scope = slices.DeleteFunc(slices.Clone(host.Scope), func(entry gallery.HostScope) bool { return !q.overlaps(entry) })
	s.host, host.Pins = &host, nil
	out := f.describe(s)
	out.ETag = ""
	out.Hostname = ""
	out.Agent = ""
	out.OldAgent = false
	out.Platform = ""
	return out
}

// root returns the root of a version's OS disk, or "" if the version does not exist.
func (f *Fleet) root(ref gallery.VersionRef) string {
	if row := f.view.Version(ref); row != nil {
		return f.view.OSRoot(row)
	}
	return ""
}

// Holders counts the hosts of all subscriptions that hold a version of an image, or any version if number is nil.
// For a version, it also counts the owner's hosts that fail on it. Those of others prove nothing, since the owner can
// neither see nor repair them.
func (f *Fleet) Holders(image gallery.ImageRef, number *gallery.Version) (out v1.Holders) {
	var version, root string
	if number != nil {
		version, root = number.String(), f.root(gallery.VersionRef{ImageRef: image, Version: *number})
	}

	for _, host := range f.view.PinnedHosts(image) {
		if pin := host.Pin(image).Version; number != nil && pin.Version == *number && f.view.Revocation(pin) == nil {
			out.Pinned++
		}
	}

	isCurrent := map[*gallery.HostStatus]bool{}
	fails := map[*gallery.HostStatus]bool{}
	for follower := range f.view.Followers(image) {
		r := follower.Report
		status := follower.Status
		host := f.view.Host(status.Host)
		n := f.name(status.Host.Subscription, r.Follow)
		if !n.imageExists || n.followed.Image.Fold() != image.Fold() || !f.reads(host, n) {
			continue
		}

		holds := len(r.Held()) > 0
		current := r.Current != ""
		if number != nil {
			holds, current = r.Holds(version, root), r.CurrentVersion().Is(version, root)
			e := f.evaluateName(host, status, r)
			if e.state == v1.HostFailed && e.version == version && status.Host.Subscription == image.Subscription {
				fails[status] = true
			}
		}
		if holds {
			isCurrent[status] = isCurrent[status] || current
		}
	}

	out.Failed = len(fails)
	if number != nil {
		ref := gallery.VersionRef{ImageRef: image, Version: *number}
		out.Passed, out.Warning = f.view.HostsPassed(ref), f.versionWarning(ref, out.Failed)
	}
	for status, current := range isCurrent {
		out.Hosts++
		if current {
			out.Current++
		}
		if !status.Online {
			out.Offline++
		}
	}
	return out
}
