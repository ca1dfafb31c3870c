package router

import (
	"net/http"

	"loggia/api/feed"
	feedfiles "loggia/api/feed/files"
	"loggia/api/feed/oci"
	"loggia/api/feed/simplestreams"
)

// mountFeeds adds the protocols of feeds. They authenticate through the catalog and write their own errors.
func (f *Front) mountFeeds(mux *http.ServeMux) {
	mux.Handle(feed.FilesPath, feedfiles.Handler(f.o.Feeds, f.o.Files.Server, f.o.Log))
	mux.Handle(feed.RegistryPath, oci.Handler(f.o.Feeds, f.o.Files.Server, f.Base, f.o.Log))
	mux.Handle(feed.SimplestreamsPath, simplestreams.Handler(f.o.Feeds, f.o.Files.Server, f.o.Log))
}
