//go:build full

package simulation

import (
	"bytes"
	"context"
	"fmt"
	"io"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/bundling"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/transfer/bundle"
	transfer "loggia/transfer/publish"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
)

func init() {
	register(
		operation{"extract a bundle", 3, with((*sim).extractBundle)},
		operation{"import a bundle", 3, with((*sim).importBundle, version.copyable)},
	)
}

// createBundle returns a bundle of v. base may be nil.
func (s *sim) createBundle(ctx context.Context, c *session, v version, base *version) (_ []byte, err error) {
	o := bundling.CreateOptions{AllowPlaintext: v.encrypted, TempDir: s.dir, Warn: func(string) {}}
	if o.Version, err = c.Version(ctx, v.gallery, v.image, v.name, ""); err != nil {
		return nil, err
	}
	if base != nil {
		found, err := c.Version(ctx, base.gallery, base.image, base.name, "")
		if err != nil {
			return nil, err
		}
		o.Base = &found
	}
	export, err := bundling.Prepare(ctx, c.Client, o)
	if err != nil {
		return nil, err
	}
	defer export.Close()
	var b bytes.Buffer
	_, err = export.Write(ctx, &b, nil)
	return b.Bytes(), err
}

func (s *sim) openBundle(ctx context.Context, data []byte) (*bundling.Bundle, error) {
	return bundling.Read(ctx, "bundle", func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(data)), nil }, s.dir)
}

// bundleReader downloads a version as a bundle, which it also stores in *created.
func (s *sim) bundleReader(v version, base *version, created *[]byte) reader {
	return reader{by: v.owner.user, what: fmt.Sprintf("bundle %s against %v", v, base),
		get: func(ctx context.Context, c *session) ([]byte, error) {
			data, err := s.createBundle(ctx, c, v, base)
			if err != nil {
				return nil, err
			}
			*created = data
			b, err := s.openBundle(ctx, data)
			if err != nil {
				return nil, err
			}
			defer b.Close()
			var seed transfer.Source
			if base != nil {
				seed = servetest.Disk(base.data)
			}
			var out bytes.Buffer
			err = b.Extract(ctx, b.Disks[0], seed, func(disk *bundle.Disk) error {
				_, err := pull.Stream(ctx, disk, &out, pull.Options{Root: b.Disks[0].Root, TempDir: s.dir})
				return err
			})
			return out.Bytes(), err
		}}
}

// bundleBase chooses a base for v that its owner can read in the region, or nil.
func (s *sim) bundleBase(v version, region string) *version {
	base, ok := some(s, func(b version) bool {
		return b.id != v.id && b.owner == v.owner && b.image == v.image && b.intact() && b.regions[0] == region
	})
	if !ok {
		return nil
	}
	return &base
}

func (s *sim) extractBundle(v version) {
	if region := pick(s, v.regions); v.live() {
		s.read(s.bundleReader(v, s.bundleBase(v, region), new([]byte)), v.content, region)
	} else {
		s.deny(s.bundleReader(v, nil, new([]byte)), v.content, true)
	}
}

// importBundle carries a version to any gallery, also the other tenant's, and then imports it again.
func (s *sim) importBundle(source version) {
	g, _ := some[galleryState](s)
	v := s.newVersion(g, "os", source.regions[0], source.data)
	var base *version
	if g.owner == source.owner {
		base = s.bundleBase(source, v.regions[0])
	}
	var data []byte
	if s.read(s.bundleReader(source, base, &data), source.content, v.regions[0]); data == nil {
		return
	}
	o := bundling.ImportOptions{AllowPlaintext: true, DropSignatures: true, // the number changes
		Request: publish.Request{NoDefaults: true,
			Version: v1.Version{Gallery: v.gallery, Image: v.image, Name: v.name, Location: v.regions[0]}}}
	for _, region := range v.regions {
		o.Request.Version.TargetRegions = append(o.Request.Version.TargetRegions, v1.TargetRegion{Name: region})
	}
	r := request{by: v.owner.user, what: fmt.Sprintf("import %s as %s in %v", source, v, v.regions), region: v.regions[0],
		refused: s.admission(v), do: func(ctx context.Context, c *session) error {
			b, err := s.openBundle(ctx, data)
			if err != nil {
				return err
			}
			defer b.Close()
			_, err = b.Import(ctx, publish.Publisher{Client: c.Client, Warn: func(string) {},
				Track: func(string, string) publish.Tracker { return noTracker{} }}, o)
			return err
		}}
	if s.write(r) {
		s.model[v.id] = v
		s.write(r)
	}
}

type noTracker struct{}

func (noTracker) Progress(transfer.Progress)  {}
func (noTracker) Note(string)                 {}
func (noTracker) Done(transfer.Result, error) {}
