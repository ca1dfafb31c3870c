package main

import (
	"bytes"
	"os"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"loggia/cmd/loggia/workflow/apply"
	"loggia/internal/strictyaml"
)

const schemaFile = "../../docs/reference/gallery-file.schema.json"

func TestSchemaIsCurrent(t *testing.T) {
	want, err := generate("../../" + typesFile)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(schemaFile); !bytes.Equal(got, want) {
		t.Errorf("%s is out of date; run make docs (%v)", schemaFile, err)
	}
}

func TestSchemaAcceptsAnExport(t *testing.T) {
	compiled, err := jsonschema.NewCompiler().Compile(schemaFile)
	if err != nil {
		t.Fatal(err)
	}
	var file apply.File
	if _, err := strictyaml.DecodeFile("../../cmd/loggia/workflow/apply/testdata/everything.yaml", &file); err != nil {
		t.Fatal(err)
	}
	if err := compiled.Validate(strictyaml.Plain(file)); err != nil {
		t.Error(err)
	}
	for key, value := range map[string]any{"softdelete": true, "maxStale": 30, "softDelete": "yes"} {
		if compiled.Validate(map[string]any{"galleries": map[string]any{"prod": map[string]any{key: value}}}) == nil {
			t.Errorf("%s: %v is accepted", key, value)
		}
	}
}
