package oci

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"loggia/api/audit"
	"loggia/api/feed"
	"loggia/api/fileserver"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feedformat"
	"loggia/internal/lazyregexp"
)

const digestHeader = "Docker-Content-Digest"

var digestPattern = lazyregexp.New(`^(sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128})$`)

// repository is one image of a feed.
type repository struct {
	name   string
	feed   feed.Feed
	image  feed.Image
	pulls  pulls
	server *fileserver.Server
}

// parseDigest returns the zero digest, which matches nothing, for a valid SHA-512 digest.
func parseDigest(reference string) (digest.Digest, error) {
	if !digestPattern().MatchString(reference) {
		return digest.Digest{}, newError(http.StatusBadRequest, "DIGEST_INVALID",
			"%.140q is not a digest; use sha256: and 64 lowercase hexadecimal digits", reference)
	}
	if hex, ok := strings.CutPrefix(reference, "sha256:"); ok {
		return digest.Parse(hex)
	}
	return digest.Digest{}, nil
}

func documents(v feed.Version) feedformat.OCIImage {
	return feedformat.NewOCIImage(v.Identity(), v.OSDigests())
}

func (repo *repository) manifest(w http.ResponseWriter, r *http.Request, reference string) error {
	if !strings.Contains(reference, ":") {
		v, err := repo.feed.Resolve(repo.image, reference)
		if err != nil {
			return err
		}
		return sendDocument(w, r, documents(v).Index)
	}
	wanted, err := parseDigest(reference)
	if err != nil {
		return err
	}
	for _, v := range slices.Backward(repo.image.Versions) {
		o := documents(v)
		for _, d := range []feedformat.Document{o.Index, o.ContainerDisk, o.Artifact} {
			if d.Digest != wanted {
				continue
			}
			if d.Digest != o.Index.Digest && r.Method == http.MethodGet {
				repo.beginPull(r, v)
			}
			return sendDocument(w, r, d)
		}
	}
	return newError(http.StatusNotFound, "MANIFEST_UNKNOWN", "no listed version of %s has the manifest %s", repo.name, reference)
}

// blob serves a disk or a config.
func (repo *repository) blob(w http.ResponseWriter, r *http.Request, reference string) error {
	wanted, err := parseDigest(reference)
	if err != nil {
		return err
	}
	for _, v := range slices.Backward(repo.image.Versions) {
		if wanted == v.Digests.Layer || wanted == v.Digests.OS().SHA256 {
			return repo.sendDisk(w, r, repo.pulledVersion(r, v), wanted)
		}
		o := documents(v)
		for _, d := range []feedformat.Document{o.Config, o.EmptyConfig} {
			if d.Digest == wanted {
				d.MediaType = "application/octet-stream"
				return sendDocument(w, r, d)
			}
		}
	}
	return newError(http.StatusNotFound, "BLOB_UNKNOWN", "no listed version of %s has the blob %s", repo.name, reference)
}

func (repo *repository) sendDisk(w http.ResponseWriter, r *http.Request, v feed.Version, blob digest.Digest) error {
	d, err := feed.OpenDisk(w, r, repo.server, repo.feed, v, gallery.LUNOS, fileserver.QCOW2)
	if err != nil {
		return err
	}
	defer d.Close()
	d.Name, d.ETag = repo.image.Name+"-"+v.Number()+".qcow2", "sha256:"+blob.String()
	if blob == v.Digests.Layer {
		d.File = layerAround(d.File)
	}
	w.Header().Set(digestHeader, d.ETag)
	return d.Send()
}

func sendDocument(w http.ResponseWriter, r *http.Request, d feedformat.Document) error {
	name := "sha256:" + d.Digest.String()
	w.Header().Set("Content-Type", d.MediaType)
	w.Header().Set(digestHeader, name)
	w.Header().Set("ETag", `"`+name+`"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(d.Body))
	return nil
}

// referrers responds with an empty index. A 404 would make clients look for the fallback tag instead.
func (repo *repository) referrers(w http.ResponseWriter, r *http.Request, reference string) error {
	if _, err := parseDigest(reference); err != nil {
		return err
	}
	body := []byte(`{"schemaVersion":2,"mediaType":"` + feedformat.IndexType + `","manifests":[]}`)
	return sendDocument(w, r, feedformat.Document{MediaType: feedformat.IndexType, Digest: digest.Of(body), Body: body})
}

type tagList struct {
	Name string   `json:"name"`
	Tags []string `json:"tags"`
}

func (repo *repository) tags(w http.ResponseWriter, r *http.Request) error {
	tags := slices.AppendSeq([]string{}, maps.Keys(repo.image.Aliases))
	for _, v := range repo.image.Versions {
		tags = append(tags, v.Number())
	}
	query := r.URL.Query()
	last := query.Get("last")
	tags = slices.DeleteFunc(tags, func(tag string) bool { return tag <= last })
	slices.Sort(tags)
	limit, err := strconv.Atoi(cmp.Or(query.Get("n"), strconv.Itoa(len(tags))))
	if err != nil || limit < 0 {
		return newError(http.StatusBadRequest, "PAGINATION_NUMBER_INVALID", "n=%.40q must be an integer from 0", query.Get("n"))
	}
	if 0 < limit && limit < len(tags) {
		w.Header().Set("Link", fmt.Sprintf(`<%s?n=%d&last=%s>; rel="next"`, r.URL.Path, limit, url.QueryEscape(tags[limit-1])))
	}
	respond.JSON(w, http.StatusOK, tagList{Name: repo.name, Tags: tags[:min(limit, len(tags))]})
	return nil
}

// layerAround returns the containerDisk layer of a qcow2 file.
func layerAround(qcow2 fileserver.File) fileserver.File {
	layer := qcow2
	layer.Name += ".tar"
	layer.ReaderAt, layer.Size = feedformat.Layer(qcow2, qcow2.Size), feedformat.LayerSize(qcow2.Size)
	if qcow2.ReadFrames != nil {
		layer.ReadFrames = func(p []byte, offset int64) (int, []fileserver.Frame, error) {
			switch at := offset - feedformat.LayerDiskOffset; {
			case at < 0:
				return fileserver.ReadPlain(layer, p[:min(int64(len(p)), -at)], offset)
			case at < qcow2.Size:
				return qcow2.ReadFrames(p[:min(int64(len(p)), qcow2.Size-at)], at)
			default:
				return fileserver.ReadPlain(layer, p, offset)
			}
		}
	}
	return layer
}

const maxPulls = 4096

// pulls remembers the version whose manifest a client read last. Versions with the same disk share its blobs, so the
// request for a blob does not say which one is being pulled.
type pulls = *lru.Cache[pullKey, gallery.VersionRef]

type pullKey struct {
	address, repository string
	disk                digest.Digest
}

func newPulls() pulls {
	cache, _ := lru.New[pullKey, gallery.VersionRef](maxPulls) // fails only for a size below 1
	return cache
}

func (repo *repository) pullKey(r *http.Request, v feed.Version) pullKey {
	return pullKey{audit.OriginOf(r.Context()).Address, repo.name, v.Digests.OS().SHA256}
}

// beginPull notes that a client reads the manifest that names the disk of v.
func (repo *repository) beginPull(r *http.Request, v feed.Version) {
	audit.Selected(r.Context(), repo.image.Definition.Scope()+"/versions/"+v.Number())
	repo.pulls.Add(repo.pullKey(r, v), v.Ref)
}

// pulledVersion returns the listed version with the disk of highest that the client is pulling. If this node has not
// seen the start of the pull, that is highest itself.
func (repo *repository) pulledVersion(r *http.Request, highest feed.Version) feed.Version {
	ref, _ := repo.pulls.Get(repo.pullKey(r, highest))
	pulled := func(v feed.Version) bool {
		return v.Ref == ref && v.Digests.OS().SHA256 == highest.Digests.OS().SHA256 && v.Digests.Layer == highest.Digests.Layer
	}
	if i := slices.IndexFunc(repo.image.Versions, pulled); i >= 0 {
		return repo.image.Versions[i]
	}
	return highest
}
