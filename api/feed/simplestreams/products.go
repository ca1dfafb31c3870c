package simplestreams

import (
	"maps"
	"slices"
	"strings"
	"time"

	"loggia/api/feed"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feedformat"
)

const (
	contentID = "images"
	dataType  = "image-downloads"
)

type index struct {
	Format string                `json:"format"`
	Index  map[string]indexEntry `json:"index"`
}

type indexEntry struct {
	Format   string   `json:"format"`
	DataType string   `json:"datatype"`
	Path     string   `json:"path"`
	Products []string `json:"products"`
}

type productList struct {
	Format    string             `json:"format"`
	DataType  string             `json:"datatype"`
	ContentID string             `json:"content_id"`
	Products  map[string]product `json:"products"`
}

// product describes one version. Aliases belong to products and select their newest entry, so with several versions in
// one product a channel could not point to an older one.
//
// It has no "release". Incus reads that as the distribution's release, and gives rocky 1.0.0 the devices of Rocky 1.
type product struct {
	Aliases      string                    `json:"aliases"`
	Architecture string                    `json:"arch"`
	OS           string                    `json:"os"`
	Version      string                    `json:"version"`
	ReleaseTitle string                    `json:"release_title"`
	EndOfLife    string                    `json:"support_eol,omitempty"`
	Versions     map[string]productVersion `json:"versions"`
}

type productVersion struct {
	Items map[string]item `json:"items"`
}

type item struct {
	Type        string        `json:"ftype"`
	Path        string        `json:"path"`
	Size        int64         `json:"size"`
	SHA256      digest.Digest `json:"sha256"`
	Fingerprint digest.Digest `json:"combined_disk-kvm-img_sha256,omitzero"`
}

func productName(image feed.Image, v feed.Version) string { return image.Name + ":" + v.Number() }

func newIndex(images []feed.Image) index {
	entry := indexEntry{Format: "products:1.0", DataType: dataType, Path: productsPath, Products: []string{}}
	for _, image := range images {
		for _, v := range image.Versions {
			entry.Products = append(entry.Products, productName(image, v))
		}
	}
	return index{Format: "index:1.0", Index: map[string]indexEntry{contentID: entry}}
}

func newProductList(images []feed.Image) productList {
	list := productList{Format: "products:1.0", DataType: dataType, ContentID: contentID, Products: map[string]product{}}
	for _, image := range images {
		aliases := map[string][]string{} // by version number
		if v, ok := image.Aliases[feed.Latest]; ok {
			aliases[v.Number()] = []string{image.Name}
		}
		for _, alias := range slices.Sorted(maps.Keys(image.Aliases)) {
			number := image.Aliases[alias].Number()
			aliases[number] = append(aliases[number], image.Name+"/"+alias)
		}
		for _, v := range image.Versions {
			list.Products[productName(image, v)] = newProduct(image, v, append(aliases[v.Number()], image.Name+"/"+v.Number()))
		}
	}
	return list
}

func guestOS(image feed.Image) string {
	return feedformat.IncusOS(image.Name, image.Definition.OSType == gallery.OSWindows)
}

func newProduct(image feed.Image, v feed.Version, aliases []string) product {
	directory := "images/" + image.Name + "/" + v.Number() + "/"
	archive := feedformat.IncusMetadata(v.Identity())
	disk := v.Digests.OS()
	items := map[string]item{diskFile: {Type: "disk-kvm.img", Path: directory + diskFile, Size: disk.Size, SHA256: disk.SHA256}}
	for _, fileType := range []string{"incus.tar.xz", "lxd.tar.xz"} { // each client ignores the other's type
		items[fileType] = item{
			Type:        fileType,
			Path:        directory + metadataFile,
			Size:        int64(len(archive)),
			SHA256:      digest.Of(archive),
			Fingerprint: v.Digests.Fingerprint,
		}
	}
	p := product{
		Aliases:      strings.Join(aliases, ","),
		Architecture: v.Identity().OCIArchitecture(),
		OS:           guestOS(image),
		Version:      v.Number(),
		ReleaseTitle: v.Number(),
		// Clients skip an entry whose key does not start with a date.
		Versions: map[string]productVersion{v.Created.UTC().Format("20060102_1504"): {Items: items}},
	}
	if !v.EndOfLife.IsZero() {
		p.EndOfLife = v.EndOfLife.UTC().Format(time.DateOnly)
	}
	return p
}
