package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"loggia/api/feed"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	readGalleryAction = "Microsoft.Compute/galleries/read"
	readFeedAction    = "Microsoft.Compute/galleries/images/versions/read"
)

// Feeds manages feeds. Names are resolved in the tenant of the request's subscription.
type Feeds struct{ *core }

// CreateFeed creates a feed, with a new secret unless it is anonymous.
func (s *Feeds) CreateFeed(ctx context.Context, row gallery.Feed, anonymous bool) (resource.Feed, error) {
	if !anonymous {
		row.SecretID = gallery.AccessID(uuid.NewString())
	}
	v := s.o.State.View()
	if err := s.checkShare(ctx, v, row.Gallery); err != nil {
		return resource.Feed{}, err
	}
	if err := row.Validate(); err != nil {
		return resource.Feed{}, err
	}
	if !anonymous {
		for _, scope := range servedScopes(v, &row) {
			if err := s.o.Access.Allowed(ctx, readFeedAction, scope, row.Gallery.String()); errors.Is(err, gallery.ErrForbidden) {
				return resource.Feed{}, errorf(gallery.ErrForbidden, "the secret of a private feed reads every version, "+
					"including encrypted ones, so you also need %s on its images; ask for the role Reader on gallery %s",
					readFeedAction, row.Gallery)
			} else if err != nil {
				return resource.Feed{}, err
			}
		}
	}
	return s.commitFeed(ctx, &command.FeedCreate{Feed: row})
}

// Feeds lists the feeds that the caller may see, without their secrets.
func (s *Feeds) Feeds(ctx context.Context) (out []resource.Feed, err error) {
	v := s.o.State.View()
	sub, err := s.currentSubscription(ctx, v)
	if err != nil {
		return nil, err
	}
	subscription := v.Subscription(sub)
	if subscription == nil {
		return nil, notFound("list feeds", string(sub))
	}
	reach := slices.Concat(s.o.Access.Reach(ctx, subscription.Tenant, readGalleryAction),
		s.o.Access.Reach(ctx, subscription.Tenant, gallery.ShareAction))
	if len(reach) == 0 {
		return nil, s.o.Access.Allowed(ctx, readGalleryAction, sub.Scope(), "feeds")
	}
	for _, row := range v.Feeds() {
		if g := v.Gallery(row.Gallery); g.Tenant == subscription.Tenant && reach.Covers(g.Scope()) {
			out = append(out, s.describe(v, row, false))
		}
	}
	return out, nil
}

// Feed returns a feed, with its secret if the caller may have it.
func (s *Feeds) Feed(ctx context.Context, name string) (resource.Feed, error) {
	v := s.o.State.View()
	row, err := s.find(ctx, v, name)
	if err != nil {
		return resource.Feed{}, err
	}
	return s.describe(v, row, s.mayHaveSecret(ctx, v, row)), nil
}

// RotateFeed replaces the secret of a feed.
func (s *Feeds) RotateFeed(ctx context.Context, name string) (resource.Feed, error) {
	row, err := s.findForWrite(ctx, name)
	if err != nil {
		return resource.Feed{}, err
	}
	return s.commitFeed(ctx, &command.FeedRotate{Gallery: row.Gallery, Name: name, SecretID: gallery.AccessID(uuid.NewString())})
}

func (s *Feeds) DeleteFeed(ctx context.Context, name string) error {
	if s.repeated(ctx, command.KindFeedDelete) {
		return nil
	}
	row, err := s.findForWrite(ctx, name)
	if err == nil {
		_, err = s.propose(ctx, &command.FeedDelete{Gallery: row.Gallery, Name: name})
	}
	return err
}

// commitFeed returns the secret only if the caller may have that of the result. After a repeated request id, that can
// be another feed than the command's.
func (s *Feeds) commitFeed(ctx context.Context, c command.Command) (resource.Feed, error) {
	row, err := put[gallery.Feed](ctx, s.core, c)
	if err != nil {
		return resource.Feed{}, err
	}
	v := s.o.State.View()
	return s.describe(v, &row, s.mayHaveSecret(ctx, v, &row)), nil
}

// find reports a feed that the caller may not see like one that does not exist.
func (s *Feeds) find(ctx context.Context, v *state.View, name string) (*gallery.Feed, error) {
	if err := gallery.CheckFeedName(name); err != nil {
		return nil, err
	}
	sub, err := s.currentSubscription(ctx, v)
	if err != nil {
		return nil, err
	}
	row := v.Feed(v.FeedAddress(sub, name))
	if row == nil || !s.sees(ctx, v, row) {
		return nil, errorf(gallery.ErrNotFound, "feed %q does not exist; see loggia feed list", name)
	}
	return row, nil
}

func (s *Feeds) findForWrite(ctx context.Context, name string) (*gallery.Feed, error) {
	v := s.o.State.View()
	row, err := s.find(ctx, v, name)
	if err != nil {
		return nil, err
	}
	return row, s.checkShare(ctx, v, row.Gallery)
}

// checkShare requires the right to share a gallery.
func (s *Feeds) checkShare(ctx context.Context, v *state.View, ref gallery.GalleryRef) error {
	return s.o.Access.Allowed(ctx, gallery.ShareAction, feedGalleryScope(v, ref), ref.String())
}

// feedGalleryScope also has a result for a gallery that does not exist, so that a refusal does not reveal it.
func feedGalleryScope(v *state.View, ref gallery.GalleryRef) string {
	return cmp.Or(v.Gallery(ref), &gallery.Gallery{Ref: ref, ResourceGroup: gallery.DefaultGroup}).Scope()
}

// servedScopes returns the scopes that cover every image that a feed serves, now or later.
func servedScopes(v *state.View, row *gallery.Feed) (scopes []string) {
	scope := feedGalleryScope(v, row.Gallery)
	if len(row.Images) == 0 {
		return []string{scope}
	}
	for _, image := range row.Images {
		scopes = append(scopes, scope+"/images/"+string(image))
	}
	return scopes
}

// mayHaveSecret requires the right to share, and the right to read all that the secret reads.
func (s *Feeds) mayHaveSecret(ctx context.Context, v *state.View, row *gallery.Feed) bool {
	if !s.may(ctx, v, row, gallery.ShareAction) {
		return false
	}
	reach := s.o.Access.Reach(ctx, v.Gallery(row.Gallery).Tenant, readFeedAction)
	return !slices.ContainsFunc(servedScopes(v, row), func(scope string) bool { return !reach.Covers(scope) })
}

func (s *Feeds) sees(ctx context.Context, v *state.View, row *gallery.Feed) bool {
	return s.may(ctx, v, row, readGalleryAction) || s.may(ctx, v, row, gallery.ShareAction)
}

// may checks a right without logging a denial.
func (s *Feeds) may(ctx context.Context, v *state.View, row *gallery.Feed, action string) bool {
	g := v.Gallery(row.Gallery)
	return g != nil && s.o.Access.Reach(ctx, g.Tenant, action).Covers(g.Scope())
}

func (s *Feeds) describe(v *state.View, row *gallery.Feed, withSecret bool) resource.Feed {
	out := resource.Feed{Feed: *row}
	if withSecret && !row.Anonymous() {
		out.Secret = feed.Secret(s.o.ClusterSecret, row.SecretID)
		out.SimplestreamsSecret = feed.SimplestreamsSecret(s.o.ClusterSecret, row.SecretID)
		if v.Cluster().Version < feature.SimplestreamsSecrets { // some nodes would refuse it
			out.SimplestreamsSecret = out.Secret
		}
	}
	for version := range v.FeedVersions(row) {
		digests := v.FeedDigests(version.Ref)
		if digests.Complete() {
			out.Versions++
			continue
		}
		out.Pending++
		if digests != nil {
			out.Failure = fmt.Sprintf("%s: %s", version.Ref, digests.Failure)
		}
	}
	return out
}
