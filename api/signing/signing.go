// Package signing signs versions and verifies their signatures on the client.
package signing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/remedy"
	"loggia/internal/signature"
)

// ErrUntrusted marks a version without a signature by a trusted key. It is wrapped in a gallery.ErrVerification.
var ErrUntrusted = errors.New("no trusted signature")

// Name is a version as the user named it. Version may be latest or a channel.
type Name struct{ Gallery, Image, Version string }

// SignedImage returns the GALLERY/IMAGE that the statement names. A directly shared gallery is signed under the name
// in its unique name, SUBSCRIPTION-GALLERY.
func (n Name) SignedImage() string {
	name := n.Gallery
	if shared, ok := gallery.ParseSharedName(name); ok && shared.Kind == gallery.SharedDirect {
		name = shared.Name[strings.LastIndexByte(shared.Name, '-')+1:] // gallery names have no dashes
	}
	return name + "/" + n.Image
}

// Statement returns the statement of v, which the cluster returned for n. The name in it comes from n or signedAs,
// and never from the cluster, which could otherwise substitute any other signed version.
func Statement(n Name, signedAs string, v v1.Version, actions []v1.CustomAction) ([]byte, error) {
	got, err := gallery.ParseVersion(v.Name)
	want, notNumber := gallery.ParseVersion(n.Version)
	if err != nil || notNumber == nil && want.Compare(got) != 0 || !strings.EqualFold(v.Image, n.Image) {
		return nil, fmt.Errorf("asked for %s/%s, but the cluster returned %.80q", n.Image, n.Version, v.Image+"/"+v.Name)
	}
	return v.Statement(cmp.Or(signedAs, n.SignedImage()), actions)
}

// Actions returns the custom actions that the statement of v includes. An image has none.
func Actions(ctx context.Context, cl *client.Client, v v1.Version) ([]v1.CustomAction, error) {
	if v.App == nil {
		return nil, nil
	}
	actions, err := cl.AppActions(ctx, v.Gallery, v.Image, v.Name)
	return actions.CustomActions, err
}

// Policy says which signatures a host accepts.
type Policy struct {
	Keys     []signature.PublicKey // any of them suffices
	SignedAs string                // the GALLERY/IMAGE in the statement, if it differs from the requested one
}

// Verify returns the key that signed v, which the cluster returned for n. The caller must then use only the roots,
// scripts and actions that it passed here.
func (p Policy) Verify(ctx context.Context, cl *client.Client, n Name, v v1.Version,
	actions []v1.CustomAction) (signature.PublicKey, error) {
	list, err := cl.Signatures(ctx, n.Gallery, n.Image, v.Name)
	if errors.Is(err, gallery.ErrNotFound) { // deleted just now
		return untrusted(n, v, fmt.Errorf("the cluster has no signatures for it: %w", err))
	} else if err != nil {
		return signature.PublicKey{}, err
	}
	return p.VerifyList(n, v, actions, list.Value)
}

// VerifyList is Verify for signatures that the caller already has.
func (p Policy) VerifyList(n Name, v v1.Version, actions []v1.CustomAction, all []v1.Signature) (signature.PublicKey, error) {
	statement, err := Statement(n, p.SignedAs, v, actions)
	if err != nil {
		return untrusted(n, v, err)
	}
	var bundles [][]byte
	for _, s := range all {
		bundles = append(bundles, s.Bundle)
	}
	if key, ok := signature.Verify(statement, bundles, p.Keys); ok {
		return key, nil
	}
	return untrusted(n, v, p.explain(all))
}

func untrusted(n Name, v v1.Version, why error) (signature.PublicKey, error) {
	return signature.PublicKey{}, &gallery.Error{
		Kind:     gallery.ErrVerification,
		Resource: n.Gallery + "/" + n.Image + "/" + v.Name,
		Err:      remedy.Errorf("%w: %v", ErrUntrusted, why),
	}
}

// explain says why no signature passed. It relies on unauthenticated hints.
func (p Policy) explain(all []v1.Signature) error {
	if len(all) == 0 {
		return errors.New("the version is not signed; its publisher can run loggia sign")
	}
	why := errors.New("it is signed only by other keys; see loggia signature list")
	for _, s := range all {
		for _, key := range p.Keys {
			switch {
			case s.Key != key.ID():
			case s.SignedAs != "" && !strings.EqualFold(s.SignedAs, p.SignedAs):
				why = remedy.Errorf("it claims to be signed under the name %.200q; "+
					"pass %s only if you expect that (in an agent's file, set signed_as)", s.SignedAs, remedy.SignedAs)
			default:
				return errors.New("the signature does not match the version's name and content; " +
					"do not use it until its publisher signs it again")
			}
		}
	}
	return why
}
