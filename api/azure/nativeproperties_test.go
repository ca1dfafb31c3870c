package azure

import (
	"encoding/json"
	"strings"
	"testing"

	"loggia/gallery"
)

func TestPropertiesRemovedThroughV1LeaveTheKeptBody(t *testing.T) {
	kept := `{"properties":{"recommended":{"vCPUs":{"min":77}},"disallowed":{"diskTypes":["Standard_LRS"]}}}`
	got, _ := json.Marshal(showImage(gallery.Image{Wire: []byte(kept)}).tree)
	if strings.Contains(string(got), "77") || strings.Contains(string(got), "Standard_LRS") {
		t.Errorf("got %s", got)
	}
}
