package main

import (
	"bytes"
	"os"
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
}
