package main

import (
	"bytes"
	"os"
	"regexp"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// TestOpenAPI in testing/e2e checks the document against real responses.
func TestDocumentMatchesRoutesAndTypes(t *testing.T) {
	generated, err := generate("../..")
	if err != nil {
		t.Fatal(err)
	}
	if committed, err := os.ReadFile("../../docs/reference/openapi.json"); !bytes.Equal(committed, generated) {
		t.Errorf("docs/reference/openapi.json is out of date; run make docs (read error: %v)", err)
	}
	doc, err := openapi3.NewLoader().LoadFromData(generated)
	if err != nil {
		t.Fatal(err)
	}
	if err := doc.Validate(t.Context()); err != nil {
		t.Error(err)
	}

	// Routes that need no token are not in the authorization table.
	router, err := os.ReadFile("../../node/router/router.go")
	public := regexp.MustCompile(`"([A-Z]+) (/v1/[^"]+)"`).FindAllStringSubmatch(string(router), -1)
	if len(public) == 0 {
		t.Fatalf("found no public routes (read error: %v)", err)
	}
	for _, route := range public {
		if item := doc.Paths.Value(route[2]); item == nil || item.GetOperation(route[1]) == nil {
			t.Errorf("add %s to operations.go", route[0])
		}
	}
}
