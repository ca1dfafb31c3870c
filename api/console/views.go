package console

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
)

const (
	// PageSize is the number of rows in a Page.
	PageSize = 25
	// MaxCells limits Version.Cells, so that the size of a page does not depend on the number of regions.
	MaxCells = 4

	maxSearch = 800 // bytes; the search boxes take 200 characters
)

// Views computes the paged lists of the console. Each one contains only what the caller may read.
// They are not a public API: web/types.d.ts changes with them.
type Views interface {
	Barrier(ctx context.Context, consistency string) (age time.Duration, stale bool, err error)
	// Issuer returns the OIDC provider of that name, or nil. It needs no caller.
	Issuer(name string) *gallery.Issuer
	Galleries(context.Context, Query) (GalleryPage, error)
	Images(context.Context, Query) (Page[Image], error)
	Versions(context.Context, Query) (VersionPage, error)
	VersionNumbers(context.Context, Query) (VersionNumbers, error)
	SharedVersions(context.Context, Query) (Page[SharedVersion], error)
	Releases(context.Context, Query) (Page[ReleasedImage], error)
	Search(context.Context, Query) (Page[Match], error)
	Attention(context.Context, Query) (Attention, error)
	Assignments(context.Context, Query) (Page[v1.Assignment], error)
	// CAs returns the cluster's CA certificates in PEM, for commands that the user runs on other machines.
	CAs(context.Context, Query) ([]string, error)
}

// Query selects a page.
type Query struct {
	Subscription   gallery.SubscriptionID
	Gallery, Image string
	Search         string // in lower case
	Page           int    // from 1; a larger number than there are pages selects the last
}

type Page[T any] struct {
	Rows  []T `json:"rows"`
	Total int `json:"total"`
	Page  int `json:"page"`
	Pages int `json:"pages"`

	Scope string `json:"scope,omitempty"` // resource id of the gallery or image whose children are listed
}

type GalleryPage struct {
	Page[Gallery]
	Groups []string `json:"groups,omitempty"` // resource groups in which the caller may create a gallery
}

// ImageLocks summarizes the locks that concern an image.
type ImageLocks struct {
	Levels   []gallery.LockLevel `json:"levels,omitempty"` // of the locks on the image and above it
	Versions int                 `json:"versions"`         // that have a lock of their own
}

// VersionPage is a page of versions, with facts about all versions of their image.
type VersionPage struct {
	Page[Version]
	Summary
	Retention v1.RetentionPolicy `json:"retention"`
	Encrypted int                `json:"encrypted"` // versions
	Signed    int                `json:"signed"`    // versions

	Locks *ImageLocks `json:"locks,omitempty"` // absent if the caller may not read them

	RetentionBlocked string `json:"retentionBlocked,omitempty"` // why the image keeps more than its policy allows
	MirrorProblem    string `json:"mirrorProblem,omitempty"`    // why its mirror does not keep it current

	Rollouts     []v1.Rollout                             `json:"rollouts,omitempty"`
	LastRollouts map[gallery.ChannelName]v1.ActiveRollout `json:"lastRollouts,omitempty"` // including those that have ended

	MovableChannels []gallery.ChannelName `json:"movableChannels,omitempty"` // those that the caller may move
}

// VersionNumbers has the numbers that a new version of an image can take.
type VersionNumbers struct {
	Next          string            `json:"next"`                    // follows all versions, including soft-deleted ones
	FailedImports map[string]string `json:"failedImports,omitempty"` // the etags of replaceable imports, by number
}

// Summary describes the versions of one image that the caller may read.
type Summary struct {
	Versions       int       `json:"versions"`
	Aliases        []Alias   `json:"aliases,omitempty"`
	WithoutLatest  []string  `json:"withoutLatest,omitempty"` // regions in which neither "latest" nor a channel works
	Downloads      int64     `json:"downloads"`
	LastDownloaded time.Time `json:"lastDownloaded,omitzero"`
}

// Alias says that "latest" or a channel resolves to a version in some regions.
type Alias struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Regions int    `json:"regions"`

	FailedRollout string `json:"failedRollout,omitempty"` // as in Version; only the owner is told
}

// ReleasedImage is an image on the overview, with its channels and then "latest".
type ReleasedImage struct {
	Match
	Releases []Release `json:"releases"`
}

// Release says what "latest" or a channel resolves to.
type Release struct {
	Name    string      `json:"name"`
	Serves  []Served    `json:"serves,omitempty"`
	Pending []Served    `json:"pending,omitempty"` // moves that wait for replication
	Changed time.Time   `json:"changed,omitzero"`  // consumers do not learn when a channel moved
	Rollout *v1.Rollout `json:"rollout,omitempty"` // nil if no host follows it
}

// Served is a version that "latest" or a channel resolves to, and the number of regions in which it does.
type Served struct {
	Version string `json:"version"`
	Regions int    `json:"regions"`

	FailedRollout string `json:"failedRollout,omitempty"` // as in Version; only the owner is told
}

// SharedVersion is a row of a shared or community image.
type SharedVersion struct {
	Name      string    `json:"name"`
	Size      int64     `json:"size"`
	Published time.Time `json:"published"`
	EndOfLife time.Time `json:"endOfLife,omitzero"`
	Excluded  bool      `json:"excluded,omitempty"`
	Aliases   []Alias   `json:"aliases,omitempty"`

	Regions     int                  `json:"regions"`
	RegionNames []gallery.RegionName `json:"regionNames"` // at most MaxCells
}

// Match is a result of the search. It names a gallery, an image, a version or a host. For a resource that is shared
// with the caller, Subscription is empty and the gallery is named shared:NAME or community:NAME.
type Match struct {
	Subscription string            `json:"subscription"`
	Names        []string          `json:"names"`
	Host         bool              `json:"host,omitempty"`
	Description  string            `json:"description,omitempty"`
	Tags         map[string]string `json:"tags,omitempty"` // those that match
}

// Gallery is a row of the gallery list. A caller who may read only some of its images gets just Name and Images.
type Gallery struct {
	Name        string `json:"name"`
	Images      int    `json:"images"`
	Group       string `json:"group,omitempty"`
	Location    string `json:"location,omitempty"`
	Description string `json:"description,omitempty"`
	Sharing     string `json:"sharing,omitempty"`
	Feeds       int    `json:"feeds,omitempty"`
	Anonymous   bool   `json:"anonymous,omitempty"` // one of the feeds needs no credentials
}

// Image is a row of a gallery.
type Image struct {
	Name   string   `json:"name"` // @NAME for an application
	OSType string   `json:"osType"`
	Newest *Version `json:"newest,omitempty"`
	Summary
}

// Version is a row of the table that shows the replication of an image's versions by region.
type Version struct {
	Subscription string    `json:"subscription"`
	Gallery      string    `json:"gallery"`
	Image        string    `json:"image"`
	Name         string    `json:"name"`
	Size         int64     `json:"size"`
	Published    time.Time `json:"published"`
	Excluded     bool      `json:"excluded,omitempty"`
	Error        string    `json:"error,omitempty"` // of an import
	Importing    bool      `json:"importing,omitempty"`
	Revoked      bool      `json:"revoked,omitempty"`
	Encrypted    bool      `json:"encrypted,omitempty"`
	Signed       bool      `json:"signed,omitempty"`
	EndOfLife    time.Time `json:"endOfLife,omitzero"`

	FailedRollout string `json:"failedRollout,omitempty"` // the channel

	Imports []v1.ImportStatus `json:"imports,omitempty"`

	// Only the rows of a VersionPage have these.
	Publisher string   `json:"publisher,omitempty"`
	Tags      []string `json:"tags,omitempty"` // the first few, as KEY=VALUE
	MoreTags  int      `json:"moreTags,omitempty"`
	Locked    bool     `json:"locked,omitempty"` // by its own lock or an inherited one

	Downloads      int64     `json:"downloads,omitempty"`
	LastDownloaded time.Time `json:"lastDownloaded,omitzero"`

	Regions  int `json:"regions"`  // targets
	Complete int `json:"complete"` // targets that need no attention
	// Cells has all targets if there are at most MaxCells, and otherwise those that most need attention.
	Cells []Cell `json:"cells"`
}

// Cell sums up the replicas of a version in one region.
type Cell struct {
	Region   string  `json:"region"`
	State    string  `json:"state"`
	Percent  int     `json:"percent"`
	Replicas int     `json:"replicas"`
	Rate     float64 `json:"rate,omitempty"`
	ETA      float64 `json:"eta,omitempty"`
	AtMost   bool    `json:"atMost,omitempty"` // deduplication or deltas may beat the ETA
	Step     string  `json:"step,omitempty"`
	Note     string  `json:"note,omitempty"` // the bandwidth limit that applies, or the position in the queue
	Latest   bool    `json:"latest,omitempty"`
	Error    string  `json:"error,omitempty"`

	// Unavailable says that all replicas are complete, and that Error is why some cannot be read now.
	Unavailable bool     `json:"unavailable,omitempty"`
	ServedBy    []string `json:"servedBy,omitempty"` // with Unavailable: this region if it can, or else up to MaxCells others
}

// Attention lists the versions of all subscriptions that are not fully replicated, and other problems.
type Attention struct {
	Healthy   int           `json:"healthy"`
	Problems  Page[Version] `json:"problems"`  // always the first page
	Transfers Page[Version] `json:"transfers"` // running ones first

	// Outages counts the versions with unavailable replicas, which alone put no version in Problems or Transfers.
	Outages []Outage `json:"outages,omitempty"` // at most PageSize

	WithoutLatest Page[MissingLatest] `json:"withoutLatest"` // always the first page

	FailingMirrors Page[FailingMirror] `json:"failingMirrors"`           // always the first page
	MirrorsWaiting string              `json:"mirrorsWaiting,omitempty"` // why, if the caller can read a mirror

	Hosts    []HostProblems `json:"hosts,omitempty"` // at most PageSize
	AllHosts v1.HostCounts  `json:"allHosts"`        // Total, Failed and Revoked of those that the caller may read

	StoppedRollouts Page[StoppedRollout] `json:"stoppedRollouts"` // always the first page
}

// Outage counts the caller's versions that have complete replicas in a store that cannot be read at the moment.
type Outage struct {
	Region   string `json:"region"`
	Store    string `json:"store"`
	Cause    string `json:"cause"`
	Versions int    `json:"versions"`
	Unserved int    `json:"unserved"` // those of them that no region serves, unless they are revoked
	Example  Match  `json:"example"`  // an unserved one, if there is any
}

// StoppedRollout is a rollout that has stopped without anyone's request.
type StoppedRollout struct {
	Subscription string `json:"subscription"`
	Channel      string `json:"channel"` // GALLERY/IMAGE/CHANNEL
	Version      string `json:"version"`
	State        string `json:"state"`
	Reason       string `json:"reason"`
}

// HostProblems has the counts for a group of hosts in which some have failed, hold a revoked version or share a credential.
type HostProblems struct {
	Subscription string        `json:"subscription"`
	Image        string        `json:"image,omitempty"` // GALLERY/IMAGE/CHANNEL; empty for all hosts of the subscription
	Counts       v1.HostCounts `json:"counts"`
}

// FailingMirror is an image that its mirror does not keep current.
type FailingMirror struct {
	Match
	Error string `json:"error"`
}

// MissingLatest is an image whose versions are all excluded or revoked in some regions.
type MissingLatest struct {
	Match
	Regions []string `json:"regions"`
}

func (h *handler) views() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /ui/data/galleries", h.serve(view(h.o.Views.Galleries)))
	mux.Handle("GET /ui/data/images", h.serve(view(h.o.Views.Images)))
	mux.Handle("GET /ui/data/versions", h.serve(view(h.o.Views.Versions)))
	mux.Handle("GET /ui/data/version-numbers", h.serve(view(h.o.Views.VersionNumbers)))
	mux.Handle("GET /ui/data/shared-versions", h.serve(view(h.o.Views.SharedVersions)))
	mux.Handle("GET /ui/data/releases", h.serve(view(h.o.Views.Releases)))
	mux.Handle("GET /ui/data/search", h.serve(view(h.o.Views.Search)))
	mux.Handle("GET /ui/data/attention", h.serve(view(h.o.Views.Attention)))
	mux.Handle("GET /ui/data/assignments", h.serve(view(h.o.Views.Assignments)))
	mux.Handle("GET /ui/data/cas", h.serve(view(h.o.Views.CAs)))
	return mux
}

func view[T any](load func(context.Context, Query) (T, error)) endpoint {
	return func(_ http.ResponseWriter, r *http.Request) (_ any, err error) {
		values := r.URL.Query()
		q := Query{
			Subscription: gallery.SubscriptionID(values.Get(v1.SubscriptionParam)),
			Gallery:      values.Get("gallery"),
			Image:        values.Get("image"),
			Search:       strings.ToLower(strings.TrimSpace(values.Get("q"))),
			Page:         1,
		}
		if len(q.Search) > maxSearch {
			return nil, &gallery.Error{Kind: gallery.ErrInvalid, Message: fmt.Sprintf("the search must be at most %d bytes", maxSearch)}
		}
		if text := values.Get("page"); text != "" {
			if q.Page, err = strconv.Atoi(text); err != nil || q.Page < 1 {
				return nil, &gallery.Error{Kind: gallery.ErrInvalid, Field: "page", Message: fmt.Sprintf("%.20q must be 1 or more", text)}
			}
		}
		return load(r.Context(), q)
	}
}

// afterBarrier runs a read barrier before next, to bring the node's state up to date. If the state remains stale, the
// response reports its age in v1.AgeHeader, as the /v1 routes do.
func (h *handler) afterBarrier(next http.Handler) http.Handler {
	return h.serve(func(w http.ResponseWriter, r *http.Request) (any, error) {
		age, stale, err := h.o.Views.Barrier(r.Context(), "")
		if err != nil {
			return nil, err
		}
		if stale {
			w.Header().Set(v1.AgeHeader, strconv.FormatFloat(age.Seconds(), 'f', 3, 64))
		}
		next.ServeHTTP(w, r)
		return nil, nil
	})
}
