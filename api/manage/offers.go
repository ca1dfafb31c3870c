package manage

import (
	"context"
	"errors"

	"loggia/api/authz"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// Offers reads at once what GetVersion, GetImage and ListSignatures would return to a host.
type Offers struct {
	Services
	Access authz.Access
	Names  authz.Names
}

// Offer looks up a version, channel or latest with the permissions of the context's principal.
func (o Offers) Offer(ctx context.Context, g, i, v string, region gallery.RegionName) (out v1.Offer, err error) {
	names, scope, err := o.Names.In(ctx, "", "")
	if err != nil {
		return out, err
	}
	ctx = resource.WithScope(ctx, scope)
	if name, shared := gallery.ParseSharedName(g); shared { // the service checks the sharing and the host's scope
		return o.sharedOffer(resource.WithSharedRoute(ctx), gallery.SharedRef{Gallery: name, Image: i, Version: v}, region)
	}
	const images = "Microsoft.Compute/galleries/images"
	if err := errors.Join(o.Access.Check(ctx, images+"/read", names.Image(g, i)),
		o.Access.Check(ctx, images+"/versions/read", names.Version(g, i, v)), o.Reads.Fresh(ctx, scope.Gallery(g))); err != nil {
		return out, err
	}
	version, err := o.selectVersion(ctx, g, i, v, string(region))
	if err != nil {
		return out, err
	}
	image, imageErr := o.Galleries.Image(ctx, version.Ref.ImageRef)
	signatures, err := o.Galleries.Signatures(ctx, version.Ref)
	return v1.Offer{Version: toVersion(version), Image: toImage(image), Signatures: each(signatures, toSignature)},
		errors.Join(imageErr, err)
}

func (o Offers) sharedOffer(ctx context.Context, ref gallery.SharedRef, region gallery.RegionName) (v1.Offer, error) {
	version, err := o.Sharing.SharedVersion(ctx, ref, resource.SharedQuery{Region: region})
	if err != nil {
		return v1.Offer{}, err
	}
	image, imageErr := o.Sharing.SharedImage(ctx, gallery.SharedRef{Gallery: ref.Gallery, Image: ref.Image}, resource.SharedQuery{})
	signatures, err := o.Galleries.SharedSignatures(ctx, version.Ref)
	return v1.Offer{Version: toSharedVersion(version), Image: toSharedImage(image), Signatures: each(signatures, toSignature)},
		errors.Join(imageErr, err)
}
