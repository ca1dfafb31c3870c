package azure

import (
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/internal/paging"
)

// pageSize is the number of resources in one page of a list.
const pageSize = 200

type page struct {
	Value    []any  `json:"value"`
	NextLink string `json:"nextLink,omitempty"`
}

// paged returns one page of all, in the order of the keys, which must be unique.
func paged[T any](r *request, all []T, key func(T) string, render func(T) (any, error)) (answer, error) {
	after, err := skipToken(r.URL.Query())
	if err != nil {
		return answer{}, err
	}
	return firstPage(r, paging.After(all, key, after), key, render)
}

// pagedAsListed returns one page of values that have a stable order and no names.
func pagedAsListed(r *request, values []any) (answer, error) {
	positions := make([]int, len(values))
	for i := range positions {
		positions[i] = i
	}
	return paged(r, positions, positionKey, func(i int) (any, error) { return values[i], nil })
}

func positionKey(i int) string { return fmt.Sprintf("%010d", i) }

// firstPage returns the first page of rest, which starts after the request's skip token and is in the order of its keys.
func firstPage[T any](r *request, rest iter.Seq[T], key func(T) string, render func(T) (any, error)) (answer, error) {
	values := []any{}
	pager := paging.Pager{Limit: r.h.pageSize}
	for x := range rest {
		if !pager.Add(key(x)) {
			break
		}
		v, err := render(x)
		if err != nil {
			return answer{}, err
		}
		values = append(values, v)
	}
	return r.page(values, pager.Next()), nil
}

// page returns the response with a page's values. next is the cursor of the next page, or "".
func (r *request) page(values []any, next string) answer {
	out := page{Value: values}
	if next != "" {
		out.NextLink = r.nextLink(next)
	}
	return ok(out)
}

const skipParam = "$skiptoken"

// maxToken limits a skip token, in bytes. The longest keys contain a scope.
const maxToken = 2 * gallery.MaxScope

func skipToken(q url.Values) (string, error) {
	text := q.Get(skipParam)
	if text == "" {
		return "", nil
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(text) > maxToken {
		return "", badSkipToken()
	}
	return string(b), nil
}

// nextLink returns an absolute URL with all parameters of this request, because clients use it unchanged.
func (r *request) nextLink(after string) string {
	q := r.URL.Query()
	q.Set(skipParam, base64.RawURLEncoding.EncodeToString([]byte(after)))
	u := url.URL{Path: r.URL.Path, RawQuery: q.Encode()}
	return r.base() + u.String()
}

func badSkipToken() error {
	return fault.At(fault.InvalidParameter, skipParam, "The skip token is invalid. Use the nextLink of the previous page.")
}

func versionCursor(v *gallery.ImageVersion) string {
	n := v.Ref.Version
	return fmt.Sprintf("%010d.%010d.%010d", n.Major, n.Minor, n.Patch)
}

func parseVersionCursor(cursor string) (*gallery.Version, error) {
	if cursor == "" {
		return nil, nil
	}
	var n gallery.Version
	if _, err := fmt.Sscanf(cursor, "%d.%d.%d", &n.Major, &n.Minor, &n.Patch); err != nil {
		return nil, badSkipToken()
	}
	return &n, nil
}

// snapshotCursor sorts by group and then by name. A slash between them would put the group "a-b" before "a".
func snapshotCursor(s resource.Snapshot) string {
	return string(s.Ref.Group.Fold()) + " " + string(s.Ref.Name.Fold())
}

func parseSnapshotCursor(sub gallery.SubscriptionID, of gallery.SnapshotKind, cursor string) gallery.SnapshotRef {
	group, name, _ := strings.Cut(strings.Replace(cursor, "/", " ", 1), " ") // nodes of the first release use a slash
	return gallery.SnapshotRef{
		GroupRef: gallery.GroupRef{Subscription: sub, Group: gallery.GroupName(group)},
		Name:     gallery.SnapshotName(name),
		Kind:     of,
	}
}

// allowPartialList takes the result of a route's permission check. It lets a caller whose role is below the scope of a
// list proceed, and limits the list to what that role covers.
func (r *request) allowPartialList(route *route, scope string, refusal error) error {
	if !route.filtered || r.wholeList || !errors.Is(refusal, gallery.ErrForbidden) {
		return refusal
	}
	reach := r.h.o.Access.ReachBelow(r.Context(), route.action, scope)
	if len(reach) == 0 {
		return refusal
	}
	r.reach = reach
	return nil
}

// reads reports whether a list may contain the resource with this id.
func (r *request) reads(id string) bool { return r.reach == nil || r.reach.Covers(id) }

// readable removes the rows that the caller may not read. It must come before paging, because a next link names a row.
func readable[T any](r *request, rows []T, id func(T) string) []T {
	if r.reach == nil {
		return rows
	}
	return slices.DeleteFunc(slices.Clone(rows), func(row T) bool { return !r.reads(id(row)) })
}

// hideMissingParent takes the result of a route. A partial list is empty if its parent is missing, because the caller
// may not read the parent.
func (r *request) hideMissingParent(a answer, err error) (answer, error) {
	if r.reach != nil && err != nil && toFault(err).Code.Status() == http.StatusNotFound {
		return ok(page{Value: []any{}}), nil
	}
	return a, err
}
