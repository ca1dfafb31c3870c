package status

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/paging"
)

// query is a validated v1.StatusQuery.
type query struct {
	v1.StatusQuery
	region gallery.RegionName
	after  *gallery.VersionRef
}

func parseQuery(v *state.View, given v1.StatusQuery) (query, error) {
	q := query{StatusQuery: given}
	invalid := func(field, value, rule string) (query, error) {
		return q, &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: fmt.Sprintf("%q %s", value, rule)}
	}

	if !slices.Contains([]string{"", v1.VersionsAll, v1.VersionsUnhealthy, v1.VersionsNone}, q.Versions) {
		return invalid("versions", q.Versions, "must be all, unhealthy or none")
	}
	if !slices.Contains([]string{"", "unknown", "inprogress", "completed", "failed"}, strings.ToLower(q.State)) {
		return invalid("state", q.State, "must be Unknown, InProgress, Completed or Failed")
	}
	if strings.Contains(q.Gallery, "/") {
		return invalid("gallery", q.Gallery, "must be a gallery name alone")
	}
	if strings.Contains(q.Image, "/") {
		return invalid("image", q.Image, "must be a definition name without its gallery")
	}

	if q.Region != "" {
		var err error
		if q.region, err = gallery.ParseRegionName(q.Region); err != nil || v.Region(q.region) == nil {
			return invalid("region", q.Region, "is not a region of this cluster; see loggia region list")
		}
	}

	if q.After != "" {
		sub, name, _ := strings.Cut(q.After, "/")
		ref, err := gallery.ParseVersionRef(gallery.SubscriptionID(sub), name)
		if err != nil {
			return invalid("after", q.After, "must be the next value of an earlier page")
		}
		q.after = &ref
	}
	return q, nil
}

// cursor is the inverse of how parseQuery reads After.
func cursor(ref gallery.VersionRef) string { return string(ref.Subscription) + "/" + ref.String() }

// matchesRow applies the filters that do not depend on replicas.
func (q query) matchesRow(row *gallery.ImageVersion) bool {
	if q.region != "" {
		if _, ok := row.Publishing.Target(q.region); !ok {
			return false
		}
	}
	galleryName, image, _ := strings.Cut(row.Ref.ImageRef.String(), "/")
	return matches(q.Gallery, galleryName) && matches(q.Image, image)
}

func matches(filter, value string) bool { return filter == "" || strings.EqualFold(filter, value) }

// selectVersions returns one page of versions, and sets out.Next and out.Summary. Only the first page has a summary, since
// that takes a scan of all versions.
func (b *Board) selectVersions(ctx context.Context, v *state.View, q query, out *v1.Status) iter.Seq[v1.VersionStatus] {
	if q.Versions == v1.VersionsNone {
		return func(func(v1.VersionStatus) bool) {}
	}
	if q.after == nil {
		out.Summary = &v1.VersionSummary{}
	}

	live := b.o.Transfers.live(ctx, v)
	pager := paging.Pager{Limit: q.Limit}
	var page []*gallery.ImageVersion
	for row := range v.VersionsAfter(q.after) {
		if !q.matchesRow(row) {
			continue
		}
		status := b.version(v, row, live)
		if !matches(q.State, status.State) {
			continue
		}

		if out.Summary != nil {
			out.Summary.Add(status)
		}
		if out.Next != "" || q.Versions == v1.VersionsUnhealthy && status.Healthy() {
			continue
		}
		if pager.Add(cursor(row.Ref)) {
			page = append(page, row)
			continue
		}
		out.Next = pager.Next()
		if out.Summary == nil {
			break
		}
	}

	return func(yield func(v1.VersionStatus) bool) {
		for _, row := range page {
			if !yield(b.version(v, row, live)) {
				return
			}
		}
	}
}
