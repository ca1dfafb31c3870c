// Package feeds implements the catalog of api/feed on the cluster state and this region's replicas.
package feeds

import (
	"context"
	"slices"
	"time"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/authz"
	"loggia/api/chunks"
	"loggia/api/feed"
	"loggia/api/fileserver"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/node/raftclient"
)

const readAction = "Microsoft.Compute/galleries/images/versions/read"

// Reads says how current the state is. *raftclient.Reads implements it.
type Reads interface {
	raftclient.ReadBarrier
	CaughtUp() bool
}

type Options struct {
	Region        gallery.RegionName
	State         raftclient.State
	Reads         Reads
	ClusterSecret []byte
	Access        interface {
		authn.Verifier
		authz.Access
	}
	Disks fileserver.Versions
}

// Catalog implements feed.Catalog.
type Catalog struct{ o Options }

func New(o Options) *Catalog { return &Catalog{o} }

// credentials is a verified password: a feed's secret or a token.
type credentials struct {
	secretID  gallery.AccessID
	principal *authn.Principal
	exposed   bool // the secret of a simplestreams URL, which crosses the network unencrypted
}

// selection returns the feed whose versions the credentials read. An exposed secret reads what an anonymous feed would have.
func (c credentials) selection(row *gallery.Feed) *gallery.Feed {
	if !c.exposed {
		return row
	}
	anonymous := *row
	anonymous.SecretID = ""
	return &anonymous
}

// currentState returns the current state, or the last known one and its age if there is no quorum.
func (c *Catalog) currentState(ctx context.Context) (*state.View, time.Duration, error) {
	if !c.o.Reads.CaughtUp() {
		return nil, 0, &gallery.Error{Kind: gallery.ErrUnavailable,
			Message: "this node is catching up with the cluster; try again in a moment"}
	}
	age, _, err := c.o.Reads.Barrier(ctx, raftclient.Default)
	return c.o.State.View(), age, err
}

func errUnauthenticated() error {
	return &gallery.Error{Kind: gallery.ErrUnauthenticated,
		Message: "unknown feed or wrong password; give the feed's secret or a Loggia token as the password"}
}

func errNoFeed() error {
	return &gallery.Error{Kind: gallery.ErrNotFound, Message: "the feed does not exist, or you may not read its images"}
}

func (c *Catalog) verify(ctx context.Context, v *state.View, password string) (credentials, error) {
	switch {
	case password == "":
		audit.Committed(ctx) // most clients send a password only after a challenge, so this is no failed login
	case feed.IsSecret(password):
		if id, ok := feed.VerifySecret(c.o.ClusterSecret, password); ok && v.FeedBySecret(id) != nil {
			return credentials{secretID: id}, nil
		}
	default:
		if p, err := c.o.Access.Verify(ctx, password); err == nil {
			return credentials{principal: &p}, nil
		}
	}
	return credentials{}, errUnauthenticated()
}

// Authenticate implements feed.Catalog.
func (c *Catalog) Authenticate(ctx context.Context, password string) error {
	v, _, err := c.currentState(ctx)
	if err == nil {
		_, err = c.verify(ctx, v, password)
	}
	return err
}

// Open implements feed.Catalog.
func (c *Catalog) Open(ctx context.Context, address, password string) (feed.Feed, error) {
	return c.open(ctx, address, func(v *state.View) (credentials, error) { return c.verify(ctx, v, password) })
}

// OpenSimplestreams implements feed.Catalog.
func (c *Catalog) OpenSimplestreams(ctx context.Context, address, password string) (feed.Feed, error) {
	id, ok := feed.VerifySimplestreamsSecret(c.o.ClusterSecret, password)
	if !ok {
		return c.Open(ctx, address, password)
	}
	return c.open(ctx, address, func(*state.View) (credentials, error) { return credentials{secretID: id, exposed: true}, nil })
}

// open calls verify unless the feed is anonymous.
func (c *Catalog) open(ctx context.Context, address string, verify func(*state.View) (credentials, error)) (feed.Feed, error) {
	v, age, err := c.currentState(ctx)
	if err != nil {
		return nil, err
	}
	if err := v.CheckDownloads(); err != nil {
		return nil, err
	}
	f := &view{catalog: c, ctx: ctx, state: v, row: v.Feed(address)}
	if f.row == nil || !f.row.Anonymous() {
		if f.credentials, err = verify(v); err != nil {
			return nil, err
		}
		if err := f.authorize(); err != nil {
			return nil, err
		}
	}
	if v.Gallery(f.row.Gallery).Fresh(age) != nil { // its error would name the gallery
		return nil, &gallery.Error{Kind: gallery.ErrNoLeader,
			Message: "this region has been without a leader for longer than the gallery's staleness limit; try another region"}
	}
	return f, nil
}

// view is a feed as one request sees it.
type view struct {
	catalog *Catalog
	ctx     context.Context
	state   *state.View
	row     *gallery.Feed
	credentials
}

// authorize requires the feed's own secret, or a token that may read at least one of its images.
func (f *view) authorize() error {
	switch {
	case f.principal == nil && (f.row == nil || f.row.SecretID != f.secretID):
		return errUnauthenticated()
	case f.principal == nil:
		return nil
	case f.row == nil:
		return errNoFeed()
	}
	scope := f.state.Gallery(f.row.Gallery).Scope()
	if f.checkRead(scope) == nil || slices.ContainsFunc(f.state.Images(f.row.Gallery), f.readable) {
		return nil
	}
	audit.Denied(authn.With(f.ctx, *f.principal), readAction, scope)
	return errNoFeed()
}

func (f *view) checkRead(scope string) error {
	if f.principal == nil {
		return nil
	}
	return f.catalog.o.Access.Check(authn.With(f.ctx, *f.principal), readAction, scope)
}

func (f *view) readable(image *gallery.Image) bool {
	return f.row.Includes(image.Ref.Image) && f.checkRead(image.Scope()) == nil
}

// Source implements feed.Feed.
func (f *view) Source(v feed.Version, lun int, format fileserver.Format, hints chunks.Hints) (fileserver.Source, error) {
	source, err := f.catalog.o.Disks.Source(f.ctx, f.state.Version(v.Ref), lun, format, hints)
	if gallery.KindOf(err) == gallery.ErrKeyUnavailable { // feed clients would not retry after this error's HTTP status
		err = &gallery.Error{Kind: gallery.ErrUnavailable, Message: failure.Detailed(err)}
	}
	source.Anonymous = f.row.Anonymous()
	source.Caller = f.principal
	source.Note = "feed " + f.row.Name
	source.Gzip = f.row.Gzip
	source.Check = func() error { return f.stillAllowed(v) }
	return source, err
}

// stillAllowed repeats the checks of a request against the current state.
func (f *view) stillAllowed(listed feed.Version) error {
	v := f.catalog.o.State.View()
	row := v.Feed(f.row.Address)
	version := v.Version(listed.Ref)
	switch {
	case row == nil || !row.Created.Equal(f.row.Created):
		return errNoFeed()
	case f.principal == nil && row.SecretID != f.secretID:
		return errUnauthenticated()
	case !listed.Digests.Describes(version) || !v.InFeed(f.selection(row), version):
		return &gallery.Error{Kind: gallery.ErrNotFound, Message: "the version was deleted, replaced or withdrawn"}
	}
	return f.checkRead(version.Scope())
}
