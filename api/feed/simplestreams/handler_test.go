package simplestreams

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"loggia/api/feed"
)

// brokenCatalog records the password and fails with an error that gets logged.
type brokenCatalog struct {
	feed.Catalog
	password string
}

func (c *brokenCatalog) OpenSimplestreams(_ context.Context, _, password string) (feed.Feed, error) {
	c.password = password
	return nil, errors.New("disk failure")
}

func TestSecretIsNotLogged(t *testing.T) {
	const secret = feed.SecretPrefix + "0123456789"
	var log strings.Builder
	catalog, w := &brokenCatalog{}, httptest.NewRecorder()
	r := httptest.NewRequest("GET", feed.SimplestreamsPath+"golden/"+secret+"/"+indexPath, nil)
	Handler(catalog, nil, slog.New(slog.NewTextHandler(&log, nil))).ServeHTTP(w, r)
	if w.Code != http.StatusInternalServerError || catalog.password != secret {
		t.Fatalf("status %d, password %q", w.Code, catalog.password)
	}
	if text := log.String(); !strings.Contains(text, "golden/"+indexPath) || strings.Contains(text+w.Body.String(), secret) {
		t.Errorf("logged %s", text)
	}
}
