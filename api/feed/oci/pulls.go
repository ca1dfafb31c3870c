package oci

import (
	"net/http"
	"slices"

	lru "github.com/hashicorp/golang-lru/v2"

	"loggia/api/audit"
	"loggia/api/feed"
	"loggia/gallery"
	"loggia/internal/digest"
)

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
