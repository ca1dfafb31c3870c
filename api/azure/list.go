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
)

// pageSize is the number of resources in one page of a list.
const pageSize = 200

type page struct {
	Value    []any  `json:"value"`
	NextLink string `json:"nextLink,omitempty"`
}

// paged returns one page of all, which must be sorted by key. The next link names the page's last key, so additions and
// deletions between two requests do not shift the pages.
func paged[T any](r *request, all []T, key func(T) string, render func(T) (any, error)) (answer, error) {
	after, err := skipToken(r.URL.Query())
	if err != nil {
		return answer{}, err
	}
	if after != "" {
		i, found := slices.BinarySearchFunc(all, after, func(x T, k string) int { return strings.Compare(key(x), k) })
		if found {
			i++
		}
		all = all[i:]
	}
	return firstPage(r, slices.Values(all), key, render)
}

// firstPage returns the first page of rest, which starts after the request's skip token.
func firstPage[T any](r *request, rest iter.Seq[T], key func(T) string, render func(T) (any, error)) (answer, error) {
	out := page{Value: []any{}}
	var last T
	for x := range rest {
		if len(out.Value) == pageSize {
			out.NextLink = r.nextLink(key(last))
			break
		}
		last = x
		v, err := render(x)
		if err != nil {
			return answer{}, err
		}
		out.Value = append(out.Value, v)
	}
	return ok(out), nil
}

const skipParam = "$skiptoken"

// maxToken limits a skip token, in bytes.
const maxToken = 1 << 10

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
