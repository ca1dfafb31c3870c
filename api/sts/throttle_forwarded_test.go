package sts

import (
	"net/http/httptest"
	"testing"

	"loggia/api/audit"
	"loggia/gallery"
)

func TestForwardedLoginCountsForItsClient(t *testing.T) {
	ctx := audit.WithOrigin(t.Context(), gallery.Origin{Address: "198.51.100.7"})
	if got := address(httptest.NewRequestWithContext(ctx, "POST", "/", nil)); got != "198.51.100.7" {
		t.Errorf("it counts for %s", got)
	}
}
