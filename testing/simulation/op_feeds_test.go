//go:build full

package simulation

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"io"
	"net/http"
	"strings"

	v1 "loggia/api/v1"
	"loggia/diskformat"
	"loggia/gallery"
)

func init() {
	register(
		operation{"create a feed", 4, with((*sim).createFeed)},
		operation{"read a feed", 8, with(func(s *sim, f feed) { with(f.read, f.covers)(s) })},
		operation{"rotate a feed's secret", 2, with((*sim).rotateFeed, func(f feed) bool { return !f.Anonymous && !f.deleted })},
		operation{"delete a feed", 1, with((*sim).deleteFeed, func(f feed) bool { return !f.deleted })},
	)
}

type feed struct {
	v1.Feed
	of      galleryState
	deleted bool
	indexes map[string][]byte // the OCI index that each version had on any node
}

func (f feed) id() string            { return f.of.id() + "/feeds/" + f.Name }
func (f feed) String() string        { return f.of.owner.name + ":" + f.Name }
func (f feed) covers(v version) bool { return f.of.holds("os")(v) }

func (f feed) serves(v version) bool { return !f.deleted && v.live() && !(f.Anonymous && v.encrypted) }

func (f feed) check(s *sim) {
	for _, v := range all(s, f.covers) {
		f.read(s, v)
	}
}

func (f feed) read(s *sim, v version) {
	s.readIf(f.serves(v), f.reader(s, v), v.content)
}

// reader downloads a version by a random protocol, checks it against the published digests, and returns its guest bytes.
func (f feed) reader(s *sim, v version) reader {
	name, protocol := "os-"+v.name+".qcow2", pick(s, []string{"files", "oci", "simplestreams"})
	if len(all(s, func(o version) bool { return bytes.Equal(o.data, v.data) })) > 1 && protocol == "oci" {
		protocol = "files" // a blob that several versions share may be logged for another of them
	}
	if v.encrypted && protocol == "simplestreams" {
		protocol = "files" // the secret of a simplestreams URL reads no encrypted version
	}
	repository := "https://" + strings.Replace(f.Registry, "/", "/v2/", 1) + "/os"
	read := func(ctx context.Context, c *session) (_ []byte, err error) {
		get := func(url string) (body []byte) { // does nothing after an error
			if err == nil {
				body, err = c.send(ctx, http.MethodGet, url, http.Header{"Authorization": {"Bearer " + f.Secret}}, nil)
			}
			return body
		}
		sum256, sum512 := get(f.FilesURL+"/os/"+name+".sha256"), get(f.FilesURL+"/os/"+name+".sha512")
		index := get(repository + "/manifests/" + v.name)
		file := get(map[string]string{
			"files":         f.FilesURL + "/os/" + name,
			"oci":           fmt.Sprintf("%s/blobs/sha256:%.64s", repository, sum256),
			"simplestreams": f.SimplestreamsURL + "/images/os/" + v.name + "/disk.qcow2",
		}[protocol])
		if err != nil {
			if strings.Contains(err.Error(), "401 Unauthorized") {
				err = fmt.Errorf("%w: %v", gallery.ErrForbidden, err)
			}
			return nil, err
		}
		if !bytes.HasPrefix(sum256, fmt.Appendf(nil, "%x ", sha256.Sum256(file))) ||
			!bytes.HasPrefix(sum512, fmt.Appendf(nil, "%x ", sha512.Sum512(file))) {
			s.violate(identical, "%s of %s does not match its checksums:\n%s%s", name, f, sum256, sum512)
		}
		key := fmt.Sprint(v.id, " ", v.deletions)
		if first, ok := f.indexes[key]; ok && !bytes.Equal(first, index) {
			s.violate(identical, "the OCI index of %s changed from\n%s\nto\n%s", v, first, index)
		}
		f.indexes[key] = index
		disk, err := diskformat.New(bytes.NewReader(file), diskformat.Options{})
		if err != nil {
			s.violate(identical, "%s of %s is no qcow2 file: %v", name, f, err)
		}
		defer disk.Close()
		return io.ReadAll(io.NewSectionReader(disk, 0, disk.Size()))
	}
	return reader{by: v.owner.user, what: fmt.Sprintf("read %s from feed %s by %s", v, f, protocol), get: read, anonymous: true}
}

// createFeed reuses the name of the other tenant's feed if it can.
func (s *sim) createFeed(g galleryState) {
	f := feed{of: g, indexes: map[string][]byte{}}
	f.FeedRequest = v1.FeedRequest{Name: s.name("feed"), Gallery: g.name, Anonymous: s.oneIn(3), Gzip: s.oneIn(2)}
	if twin, ok := some(s, func(o feed) bool {
		return len(all(s, func(n feed) bool { return n.Name == o.Name })) == 1 && o.of.owner != g.owner
	}); ok {
		f.Name = twin.Name
	}
	create := func(ctx context.Context, c *session) error {
		_, err := c.CreateFeed(ctx, f.FeedRequest)
		return err
	}
	s.write(request{by: s.other(g.owner).visiting(g.owner), what: "create a feed of the other tenant's " + g.String(), do: create,
		refused: refusals{gallery.ErrNotFound, gallery.ErrForbidden}})
	if s.write(request{by: g.owner.user, what: "create feed " + f.String(), refused: s.writeLocks(f.id()),
		repeated: gallery.ErrConflict, do: create}) {
		s.learnFeed(f)
	}
}

// learnFeed reads a feed's current secret and downloads a version with it.
func (s *sim) learnFeed(f feed) {
	s.eventually(documented, f.of.owner.user, s.nodeIn(), "show feed "+f.String(), func(ctx context.Context, c *session) error {
		shown, err := c.Feed(ctx, f.Name)
		if err == nil && !f.Anonymous && shown.Secret == f.Secret {
			err = fmt.Errorf("the secret is still %q", f.Secret)
		}
		if err == nil {
			f.Feed = shown
		}
		return err
	})
	s.model[f.id()] = f
	with(f.read, f.covers)(s)
}

func (s *sim) rotateFeed(old feed) {
	s.awaitCalm() // so that no repeated request rotates again later
	s.must(old.of.owner.user, "rotate feed "+old.String(), func(ctx context.Context, c *session) error {
		_, err := c.RotateFeed(ctx, old.Name)
		return err
	})
	s.learnFeed(old)
	if v, ok := some(s, old.covers); ok {
		s.deny(old.reader(s, v), v.content, true)
	}
}

func (s *sim) deleteFeed(f feed) {
	f.deleted = s.write(request{by: f.of.owner.user, what: "delete feed " + f.String(), refused: s.deleteLocks(f.id()),
		repeated: gallery.ErrNotFound, do: func(ctx context.Context, c *session) error { return c.DeleteFeed(ctx, f.Name) }})
	s.model[f.id()] = f
	with(f.read, f.covers)(s)
}
