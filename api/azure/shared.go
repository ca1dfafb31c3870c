package azure

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
)

const (
	sharedGalleriesPath    = subPath + compute + "/locations/{location}/sharedGalleries"
	communityGalleriesPath = subPath + compute + "/locations/{location}/communityGalleries"

	// imageStateSince is the api-version that added imageState and consumptionEndTime.
	imageStateSince schema.Version = "2026-03-03"
	// newestSharedVersion serves the .NET SDK 1.17 to 1.19, which sends no api-version when it reads shared galleries.
	newestSharedVersion = imageStateSince

	communityDisclaimer = "Community images are not verified by the operator of this cluster. " +
		"Review the publisher and its legal agreement before you use them."
)

// sharingRoutes are POST share and the consumers' read-only views. Those are open because a gallery's sharing
// decides who reads them, not a role on the gallery.
func (h *handler) sharingRoutes() []route {
	routes := []route{
		{method: http.MethodPost, path: galleryPath + "/share", action: gallery.ShareAction, write: true, do: h.share},
		{method: http.MethodPost, path: resourceGraphPath, open: true, do: h.queryResourceGraph},
		consumerRoute(gallery.SharedDirect, sharedGalleriesPath, consumer.listGalleries),
	}
	add := func(kind gallery.SharedKind, path string) {
		routes = append(routes,
			consumerRoute(kind, path, consumer.getGallery),
			consumerRoute(kind, path+"/images", consumer.listImages),
			consumerRoute(kind, path+"/images/{image}", consumer.getImage),
			consumerRoute(kind, path+"/images/{image}/versions", consumer.listVersions),
			consumerRoute(kind, path+"/images/{image}/versions/{version}", consumer.getVersion))
	}
	add(gallery.SharedDirect, sharedGalleriesPath+"/{name}")
	add(gallery.SharedCommunity, communityGalleriesPath+"/{name}")
	return routes
}

// consumer is a request for a view of shared galleries.
type consumer struct {
	*request
	ref      gallery.SharedRef
	query    resource.SharedQuery
	toTenant bool
}

func consumerRoute(kind gallery.SharedKind, path string, serve func(consumer) (answer, error)) route {
	return route{
		method:         http.MethodGet,
		path:           path,
		open:           true,
		defaultVersion: newestSharedVersion,
		do: func(r *request) (answer, error) {
			region, err := r.location(r.vars["location"])
			if err != nil {
				return answer{}, err
			}
			to := r.URL.Query().Get("sharedTo")
			if to != "" && !strings.EqualFold(to, "tenant") {
				return answer{}, fault.At(fault.InvalidParameter, "sharedTo", "The value '%.40s' must be 'tenant' or omitted.", to)
			}

			name := gallery.SharedName{Kind: kind, Name: r.vars["name"]}
			c := consumer{
				request:  r,
				toTenant: to != "",
				query:    resource.SharedQuery{Region: region, Subscription: r.sub()},
				ref:      gallery.SharedRef{Gallery: name, Image: r.vars["image"], Version: r.vars["version"]},
			}

			a, err := serve(c)
			switch {
			case !errors.Is(err, gallery.ErrNotFound):
				return a, err
			case fieldOf(err) == "region":
				return answer{}, fault.New(fault.ImageNotFound, "%s", publicMessage(err))
			}
			return answer{}, cmp.Or(c.missingRole(), err)
		},
	}
}

// missingRole explains an empty result to a caller who may not read what is shared with the subscription.
func (c consumer) missingRole() error {
	if c.ref.Gallery.Kind == gallery.SharedCommunity {
		return nil
	}
	return c.h.o.Access.Check(c.Context(), "Microsoft.Compute/locations/sharedGalleries/images/versions/read", c.sub().Scope())
}

func (c consumer) listGalleries() (answer, error) {
	all, err := c.h.o.Services.Sharing.SharedGalleries(c.Context(), gallery.SharedDirect, c.query)
	if err == nil && len(all) == 0 {
		err = c.missingRole()
	}
	if err != nil {
		return answer{}, err
	}
	all = slices.DeleteFunc(all, func(g resource.SharedGallery) bool {
		return c.toTenant && !g.ToTenant || !c.toTenant && !g.ToSubscription
	})
	return paged(c.request, all, func(g resource.SharedGallery) string { return strings.ToLower(g.Name.Name) },
		func(g resource.SharedGallery) (any, error) { return c.showGallery(g), nil })
}

func (c consumer) getGallery() (answer, error) {
	g, err := c.h.o.Services.Sharing.SharedGallery(c.Context(), c.ref, c.query)
	return ok(c.showGallery(g)), err
}

func (c consumer) listImages() (answer, error) {
	all, err := c.h.o.Services.Sharing.SharedImages(c.Context(), c.ref, c.query)
	if err != nil {
		return answer{}, err
	}
	return paged(c.request, all, func(i resource.SharedImage) string { return strings.ToLower(i.Ref.Image) },
		func(i resource.SharedImage) (any, error) { return c.showImage(i), nil })
}

func (c consumer) getImage() (answer, error) {
	image, err := c.h.o.Services.Sharing.SharedImage(c.Context(), c.ref, c.query)
	return ok(c.showImage(image)), err
}

func (c consumer) listVersions() (answer, error) {
	all, err := c.h.o.Services.Sharing.SharedVersions(c.Context(), c.ref, c.query)
	if err != nil {
		return answer{}, err
	}
	cursor := func(v resource.SharedVersion) string {
		return versionCursor(&gallery.ImageVersion{Ref: gallery.VersionRef{Version: v.Number}})
	}
	return paged(c.request, all, cursor, func(v resource.SharedVersion) (any, error) { return c.showVersion(v), nil })
}

func (c consumer) getVersion() (answer, error) {
	version, err := c.h.o.Services.Sharing.SharedVersion(c.Context(), c.ref, c.query)
	return ok(c.showVersion(version)), err
}

func (c consumer) envelope(ref gallery.SharedRef, typeSuffix string, properties schema.Tree) schema.Tree {
	t := schema.Tree{"name": cmp.Or(ref.Version, ref.Image, ref.Gallery.Name), "location": c.query.Region,
		"identifier": schema.Tree{"uniqueId": ref.ID()}, "properties": properties}
	properties["artifactTags"] = schema.Tree{} // resource tags are private
	if ref.Gallery.Kind == gallery.SharedCommunity {
		t["type"] = "Microsoft.Compute/locations/communityGallery" + typeSuffix
		properties["disclaimer"] = communityDisclaimer
	}
	return t
}

func (c consumer) showGallery(g resource.SharedGallery) schema.Tree {
	properties := schema.Tree{}
	if g.Name.Kind == gallery.SharedCommunity {
		properties["communityMetadata"] = showCommunityInfo(g.Community, g.Name.Name)
	}
	return c.envelope(gallery.SharedRef{Gallery: g.Name}, "", properties)
}

func (c consumer) showImage(i resource.SharedImage) schema.Tree {
	properties := members(showImage(i.Definition).tree, "properties")
	delete(properties, "provisioningState")
	return c.envelope(i.Ref, "Image", properties)
}

func (c consumer) showVersion(v resource.SharedVersion) schema.Tree {
	properties := schema.Tree{"excludeFromLatest": v.ExcludeFromLatest}
	setDate(properties, "publishedDate", v.Published)
	setEndOfLife(properties, v.EndOfLife)
	if c.version.Knows(imageStateSince) {
		properties["imageState"] = "Active" // consumers never see a soft-deleted version
	}
	var dataDisks []any
	for _, d := range v.Disks {
		disk := schema.Tree{"diskSizeGB": (d.Size + 1<<30 - 1) >> 30, "hostCaching": d.HostCaching}
		if d.LUN == gallery.LUNOS {
			always(properties, "storageProfile.osDiskImage", disk)
			continue
		}
		disk["lun"] = d.LUN
		dataDisks = append(dataDisks, disk)
		always(properties, "storageProfile.dataDiskImages", dataDisks)
	}
	return c.envelope(v.Ref, "ImageVersion", properties)
}
