package manage

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/signature"
)

// SignatureService is what the signature routes need.
type SignatureService interface {
	Signatures(context.Context, gallery.VersionRef) ([]gallery.Signature, error)
	SharedSignatures(context.Context, gallery.SharedRef) ([]gallery.Signature, error)
	// AddSignature attaches a bundle whose digest the caller has compared with the statement of version.
	AddSignature(ctx context.Context, version *gallery.ImageVersion, signedAs string, bundle []byte) (gallery.Signature, error)
	DeleteSignature(ctx context.Context, ref gallery.VersionRef, id string) error
}

// ListSignatures serves GET .../versions/{v}/signatures.
func (h *Handler) ListSignatures(r *http.Request) (v1.List[v1.Signature], error) {
	encode := func(rows []gallery.Signature) v1.List[v1.Signature] { return list(each(rows, toSignature)) }
	if ref, _, shared := sharedRequest(r); shared {
		rows, err := h.s.Galleries.SharedSignatures(r.Context(), ref)
		return encode(rows), err
	}
	return get(r, versionRef, h.s.Galleries.Signatures, encode)
}

// AddSignature serves POST .../versions/{v}/signatures.
func (h *Handler) AddSignature(r *http.Request, in v1.Signature) (out v1.Signature, err error) {
	ref, err := versionRef(r)
	if err != nil {
		return out, err
	}
	bundle, err := signature.ParseBundle(in.Bundle)
	if err != nil {
		return out, &gallery.Error{Kind: gallery.ErrInvalid, Field: "bundle", Message: err.Error()}
	}

	version, err := h.s.Galleries.Version(r.Context(), ref)
	if err != nil {
		return out, err
	}
	if len(version.Imports) > 0 {
		return out, &gallery.Error{
			Kind:     gallery.ErrConflict,
			Resource: ref.String(),
			Message:  "its disks have not been imported; run loggia wait, then sign it",
		}
	}

	var actions v1.AppActions
	if version.App != nil {
		if actions, err = h.GetAppActions(r); err != nil {
			return out, err
		}
	}

	own := strings.ToLower(ref.ImageRef.String())
	name := cmp.Or(strings.ToLower(in.SignedAs), own)
	statement, err := toVersion(version).Statement(name, actions.CustomActions)
	if err != nil {
		return out, &gallery.Error{Kind: gallery.ErrInvalid, Field: "signedAs", Message: err.Error()}
	}
	if sha256.Sum256(statement) != bundle.Digest {
		return out, &gallery.Error{
			Kind:     gallery.ErrVerification,
			Resource: ref.String(),
			Field:    "bundle",
			Message: fmt.Sprintf("it signs something other than the statement of %s/%s; "+
				"sign the exact output of loggia sign --print-statement", name, ref.Version),
		}
	}

	if name == own {
		name = ""
	}
	row, err := h.s.Galleries.AddSignature(r.Context(), &version.ImageVersion, name, bundle.JSON)
	out = toSignature(row)
	if g, err := h.s.Galleries.Gallery(r.Context(), ref.GalleryRef); err == nil && g.Sharing.Mode == gallery.SharingCommunity {
		out.CommunityName = g.Sharing.PublicName
	}
	return out, err
}

// DeleteSignature serves DELETE .../versions/{v}/signatures/{id}.
func (h *Handler) DeleteSignature(r *http.Request) error {
	ref, err := versionRef(r)
	if err != nil {
		return err
	}
	return h.s.Galleries.DeleteSignature(r.Context(), ref, r.PathValue("id"))
}

func toSignature(s gallery.Signature) v1.Signature {
	return v1.Signature{ID: s.ID, SignedAs: s.SignedAs, Key: s.Key, Bundle: s.Bundle, Created: s.Created, CreatedBy: s.CreatedBy}
}
