package main

import (
	"bytes"
	"os"
	"testing"
)

// make test-dist checks that Helm refuses mistyped keys with this schema.
func TestSchemaMatchesTheConfiguration(t *testing.T) {
	committed, err := os.ReadFile("../../" + schemaFile)
	if err != nil {
		t.Fatal(err)
	}
	generated, err := withDefinitions(committed)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(committed, generated) {
		t.Errorf("%s is out of date; run make docs", schemaFile)
	}
}
