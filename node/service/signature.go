package service

import (
	"context"
	"slices"
	"strings"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
)

// Signatures implements manage.SignatureService.
func (s *Galleries) Signatures(_ context.Context, ref gallery.VersionRef) ([]gallery.Signature, error) {
	v := s.o.State.View()
	if v.Version(ref) == nil {
		return nil, notFound("list signatures", ref.String())
	}
	return oldestFirst(v.Signatures(ref)), nil
}

func oldestFirst(rows []*gallery.Signature) []gallery.Signature {
	out := values(rows)
	slices.SortStableFunc(out, func(a, b gallery.Signature) int { return a.Created.Compare(b.Created) })
	return out
}

// SharedSignatures implements manage.SignatureService. Readers of a community gallery get only the signatures made
// under a public name, since any other digest would let them confirm a guess of the private name.
func (s *Galleries) SharedSignatures(ctx context.Context, ref gallery.SharedRef) ([]gallery.Signature, error) {
	v := s.o.State.View()
	version, err := s.sharing.sharedMetadata(ctx, v, ref, resource.SharedQuery{})
	if err != nil {
		return nil, err
	}
	var out []gallery.Signature
	for _, row := range oldestFirst(v.Signatures(version.Ref)) {
		public := strings.HasPrefix(row.SignedAs, string(gallery.SharedCommunity)+":")
		if !public && ref.Gallery.Kind == gallery.SharedCommunity {
			continue
		}
		row.Version = (gallery.VersionRef{})
		row.CreatedBy = ""
		if !public {
			row.SignedAs = ""
		}
		out = append(out, row)
	}
	return out, nil
}

// AddSignature implements manage.SignatureService.
func (s *Galleries) AddSignature(ctx context.Context, version *gallery.ImageVersion, signedAs string,
	bundle []byte) (gallery.Signature, error) {
	c := &command.SignatureAdd{Version: version.Ref, Published: version.Created, SignedAs: signedAs, Bundle: bundle}
	for _, d := range version.Disks {
		c.Disks = append(c.Disks, d.Disk)
	}
	return put[gallery.Signature](ctx, s.core, c)
}

// DeleteSignature implements manage.SignatureService.
func (s *Galleries) DeleteSignature(ctx context.Context, ref gallery.VersionRef, id string) error {
	_, err := s.propose(ctx, &command.SignatureDelete{Version: ref, ID: id})
	return err
}
