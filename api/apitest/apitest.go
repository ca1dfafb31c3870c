// Package apitest stands in for the node's router in tests of API handlers.
package apitest

import (
	"errors"
	"net/http"

	"loggia/api/respond"
	"loggia/gallery"
)

// Router is the router of a single node that leads and has caught up.
type Router struct {
	URL string // the default is the request's host
}

func (rt Router) Base(r *http.Request) string {
	if rt.URL != "" {
		return rt.URL
	}
	return "https://" + r.Host
}

func (Router) OnLeader(_ respond.Refusal, next http.Handler) http.Handler    { return next }
func (Router) WithCaller(_ respond.Refusal, next http.Handler) http.Handler  { return next }
func (Router) WhenCurrent(_ respond.Refusal, next http.Handler) http.Handler { return next }

func (Router) RelayToNode(http.ResponseWriter, *http.Request, gallery.NodeID) error {
	return errors.New("no route to the node")
}
