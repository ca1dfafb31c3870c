package azure

import (
	"slices"
	"strings"

	"loggia/gallery"
)

// generic is any tracked resource, as the lists of all resources show it.
type generic struct {
	id, name, kind, group string
	location              gallery.RegionName
	tags                  map[string]string
}

func (g generic) show() map[string]any {
	out := map[string]any{"id": g.id, "name": g.name, "type": g.kind, "location": string(g.location)}
	if len(g.tags) > 0 {
		out["tags"] = g.tags
	}
	return out
}

// resourceLister collects one page of a subscription's resources. Each resource has a sort key made of its parent's key and
// its own name, so the walk skips whole galleries and definitions before the cursor.
type resourceLister struct {
	h     *handler
	r     *request
	after string // the last key of the previous page
	keep  func(generic) bool
	page  []keyedResource
}

type keyedResource struct {
	generic
	key string
}

// The top-level keys. Each part of a key ends with a space, which sorts before all characters of names.
const (
	galleriesKey = "galleries "
)

// full reports whether there is a page and one more resource, which shows that another page follows.
func (l *resourceLister) full() bool { return len(l.page) > l.h.pageSize }

// reaches reports whether the page may include the resource with this key or its children.
func (l *resourceLister) reaches(key string) bool {
	return !l.full() && (key > l.after || strings.HasPrefix(l.after, key))
}

// cursorIn returns the cursor relative to a parent, or "" if it is not among that parent's children.
func (l *resourceLister) cursorIn(parent string) string {
	if rest, ok := strings.CutPrefix(l.after, parent); ok {
		return rest
	}
	return ""
}

func (l *resourceLister) add(key string, g generic) {
	if key > l.after && l.keep(g) {
		l.page = append(l.page, keyedResource{g, key})
	}
}

func (l *resourceLister) galleries() error {
	galleries, err := l.h.o.Services.Galleries.Galleries(l.r.Context(), l.r.sub())
	for _, g := range galleries {
		key := galleriesKey + string(g.Ref.Gallery.Fold()) + " "
		l.add(key, generic{galleryID(&g), string(g.Ref.Gallery), "Microsoft.Compute/galleries", g.ResourceGroup, g.Location, g.Tags})
		for _, a := range []artifact{applicationArtifact, imageArtifact} {
			if err := l.definitions(key+a.typ+" ", g, a); err != nil {
				return err
			}
		}
		if l.full() {
			break
		}
	}
	return err
}

func (l *resourceLister) definitions(parent string, g gallery.Gallery, a artifact) error {
	if !l.reaches(parent) {
		return nil
	}
	images, err := l.h.o.Services.Galleries.Images(l.r.Context(), g.Ref, a.kind)
	for _, i := range images {
		key := parent + string(i.Ref.Image.Fold()) + " "
		if !l.reaches(key) {
			continue
		}
		name := string(g.Ref.Gallery) + "/" + string(i.Ref.Image)
		kind := "Microsoft.Compute/" + a.typ
		l.add(key, generic{idOfImage(i.Ref, g.ResourceGroup), name, kind, g.ResourceGroup, i.Location, i.Tags})
		after, err := parseVersionCursor(l.cursorIn(key))
		if err != nil {
			return err
		}
		versions, _ := l.h.o.Services.Galleries.VersionsAfter(l.r.Context(), i.Ref, after)
		for v := range versions {
			if l.full() {
				break
			}
			l.add(key+versionCursor(v), generic{idOfVersion(v.Ref, g.ResourceGroup), name + "/" + v.Ref.Version.String(),
				kind + "/versions", g.ResourceGroup, v.Location, v.Tags})
		}
	}
	return err
}

func (l *resourceLister) snapshots(of gallery.SnapshotKind) {
	parent := of.Noun() + "s "
	if !l.reaches(parent) {
		return
	}
	for s := range l.h.o.Services.Snapshots.SnapshotsAfter(l.r.Context(), parseSnapshotCursor(l.r.sub(), of, l.cursorIn(parent))) {
		if l.full() {
			break
		}
		l.add(parent+snapshotCursor(s),
			generic{s.Scope(), string(s.Ref.Name), of.Type(), string(s.Ref.Group), s.Location, s.Tags})
	}
}

// walk visits the resources in the order of their keys, until the page is full.
func (l *resourceLister) walk() error {
	if err := l.encryptionSets(); err != nil {
		return err
	}
	l.snapshots(gallery.ManagedDisk)
	if err := l.galleries(); err != nil {
		return err
	}
	l.snapshots(gallery.ManagedImage)
	l.snapshots(gallery.PlainSnapshot)
	return nil
}

func (h *handler) listResources(r *request) (answer, error) {
	f, err := parseFilter(r.URL.Query().Get("$filter"))
	if err != nil {
		return answer{}, err
	}
	group, inGroup := r.vars["group"]
	if inGroup {
		if err := h.inGroup(r); err != nil {
			return answer{}, err
		}
	}
	after, err := skipToken(r.URL.Query())
	if err != nil || after != "" && !strings.Contains(after, " ") {
		return answer{}, badSkipToken()
	}

	l := resourceLister{
		h:     h,
		r:     r,
		after: after,
		keep: func(g generic) bool {
			return (!inGroup || strings.EqualFold(g.group, group)) && r.reads(g.id) &&
				f.matches(resourceFacts{name: g.name, kind: g.kind, location: string(g.location), group: g.group, tags: g.tags})
		},
	}
	if err := l.walk(); err != nil {
		return answer{}, err
	}

	return firstPage(r, slices.Values(l.page), func(x keyedResource) string { return x.key },
		func(x keyedResource) (any, error) { return x.show(), nil })
}
