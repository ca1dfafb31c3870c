package apply

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
)

// read returns the subscription's resources with the selected galleries. Its principals are read separately.
func (s *session) read(ctx context.Context, selected func(v1.Gallery) bool) (*File, error) {
	f := &File{}
	galleries, err := s.Client.Galleries(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range galleries.Value {
		s.galleryGroups[strings.ToLower(g.Name)] = groupInID(g.ID)
	}
	for _, g := range galleries.Value {
		if !selected(g) {
			continue
		}
		insert(&f.Galleries, g.Name, &Gallery{GallerySettings: *gallerySettings(g)})
		if err := s.readGallery(ctx, g.Name, f.Galleries[g.Name]); err != nil {
			return nil, fmt.Errorf("read gallery %s: %w", g.Name, err)
		}
	}
	steps := []func(context.Context, *File) error{s.readGroups, s.readSets, s.readMirrors, s.readFeeds, s.readDirectory,
		s.readRoles, s.readLocks, s.readAssignments}
	for _, step := range steps {
		if err := step(ctx, f); err != nil {
			return nil, err
		}
	}
	return f, nil
}

func (s *session) readGallery(ctx context.Context, name string, g *Gallery) error {
	in := scope{gallery: name}
	shared, err := g.Sharing.get(ctx, s, address{scope: in})
	if err := s.tolerate(kindSharing, in, err); err != nil {
		return err
	}
	if shared.settings != nil {
		g.Sharing = *shared.settings.(*Sharing)
	}

	images, err := s.Client.Images(ctx, name)
	if err := s.tolerate(kindImage, in, err); err != nil {
		return err
	}

	apps, err := s.Client.Applications(ctx, name)
	if err := s.tolerate(kindApplication, in, err); err != nil {
		return err
	}

	releases := map[string]*Releases{}
	for _, i := range images.Value {
		insert(&g.Images, i.Name, &Image{ImageSettings: *imageSettings(i)})
		releases[i.Name] = &g.Images[i.Name].Releases
	}
	for _, a := range apps.Value {
		app := &Application{DefinitionSettings: imageSettings(a).DefinitionSettings}
		insert(&g.Applications, strings.TrimPrefix(a.Name, "@"), app)
		releases[a.Name] = &app.Releases
	}
	if err := s.readCustomActions(ctx, in, g.Applications); err != nil {
		return err
	}

	return forEach(ctx, slices.Concat(images.Value, apps.Value), func(d v1.Image) error {
		return s.readReleases(ctx, scope{gallery: name, definition: d.Name}, releases[d.Name])
	})
}

// readReleases ignores a definition that was deleted meanwhile.
func (s *session) readReleases(ctx context.Context, in scope, r *Releases) error {
	retention, err := s.Client.Retention(ctx, in.gallery, in.definition)
	if err := ignoreNotFound(s.tolerate(kindRetention, in, err)); err != nil {
		return err
	}
	r.Retention = *retentionSettings(retention.Policy)
	channels, err := s.Client.Channels(ctx, in.gallery, in.definition)
	for _, c := range channels.Value {
		insert(&r.Channels, c.Name, channelSettings(c))
	}
	return ignoreNotFound(s.tolerate(kindChannel, in, err))
}

// listAround lists a kind that ARM attaches to scopes, with the entries above and below the subscription. For a caller
// who may not do that, it lists those around each gallery, which can repeat entries.
func listAround[T any](ctx context.Context, s *session, f *File, k kind, r client.ARMRequest) (all []T, _ error) {
	list := func(in scope) error {
		request := r
		request.Path = s.id(in) + r.Path
		found, err := client.ARMList[T](ctx, s.Client, request)
		if assignments, ok := any(found).([]armAssignment); ok && err == nil {
			err = checkPagedInOrder(assignments)
		}
		all = append(all, found...)
		return s.tolerate(k, in, err)
	}
	if err := list(scope{}); err != nil || s.unreadable(k, scope{}) == nil {
		return all, err
	}
	for name := range entries(f.Galleries) {
		if err := list(scope{gallery: name}); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// attachments are the maps of a File that hold the assignments and locks of one scope. locks may be nil.
type attachments struct {
	assignments *Assignments
	locks       *map[string]*Lock
}

// attachmentsByID indexes the scopes of a file by their lower-case ARM ids. It omits those where a kind is unreadable,
// of which only a part is known.
func (s *session) attachmentsByID(f *File, k kind) map[string]attachments {
	index := map[string]attachments{}
	add := func(in scope, assignments *Assignments, locks *map[string]*Lock) {
		if s.unreadable(k, in) == nil {
			index[strings.ToLower(s.id(in))] = attachments{assignments, locks}
		}
	}
	addReleases := func(in scope, r *Releases) {
		add(in, &r.Assignments, &r.Locks)
		for name, c := range r.Channels {
			add(in.onChannel(name), &c.Assignments, nil)
		}
	}
	add(scope{}, &f.Assignments, &f.Locks)
	if s.administersCluster() {
		add(scope{cluster: true}, &f.ClusterAssignments, nil)
	}
	for name, g := range f.ResourceGroups {
		add(scope{group: name}, &g.Assignments, &g.Locks)
	}
	for name, set := range f.EncryptionSets {
		add(scope{set: name}, &set.Assignments, nil)
	}
	for name, g := range f.Galleries {
		add(scope{gallery: name}, &g.Assignments, &g.Locks)
		for definition, image := range g.Images {
			addReleases(scope{gallery: name, definition: definition}, &image.Releases)
		}
		for definition, app := range g.Applications {
			addReleases(scope{gallery: name, definition: "@" + definition}, &app.Releases)
		}
	}
	return index
}

// noteUnattached reports a lock or an assignment on a resource that the format lacks, such as a version, or that does
// not exist. It skips the galleries that were not selected.
func (s *session) noteUnattached(f *File, what, id string) {
	_, path, isResource := strings.Cut(id, computeProvider)
	if rest, inGallery := strings.CutPrefix(path, "galleries/"); inGallery {
		name, _, _ := strings.Cut(rest, "/")
		if s.galleryGroups[strings.ToLower(name)] != "" && !containsName(slices.Collect(maps.Keys(f.Galleries)), name) {
			return
		}
	}
	if isResource {
		s.notef("left out: %s on %s, which the file cannot declare", what, path)
	}
}
