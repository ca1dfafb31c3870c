// Command helmschema prints the Helm chart's values.schema.json with its definitions derived from the node's
// configuration types, so that Helm refuses a key that a node would refuse. Run it with make docs.
package main

import (
	"encoding/json"
	"log"
	"os"
	"reflect"
	"strings"
	"time"

	"loggia/node/config"
)

const schemaFile = "packaging/helm/loggia/values.schema.json"

func main() {
	current, err := os.ReadFile(schemaFile)
	if err != nil {
		log.Fatal(err)
	}
	updated, err := withDefinitions(current)
	if err == nil {
		_, err = os.Stdout.Write(updated)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// withDefinitions replaces the definitions of a schema and keeps its other members.
func withDefinitions(document []byte) ([]byte, error) {
	var members map[string]any
	if err := json.Unmarshal(document, &members); err != nil {
		return nil, err
	}
	all := definitions{
		"scalar":   {Type: []string{"string", "number", "boolean", "null"}},
		"quantity": {Type: []string{"string", "number", "null"}, Pattern: `^\s*[0-9.]`}, // a duration or a size
	}
	all.describe(reflect.TypeFor[config.Options]())
	members["definitions"] = all
	text, err := json.MarshalIndent(members, "", "  ")
	return append(text, '\n'), err
}

// schema is the part of JSON Schema that the configuration needs.
type schema struct {
	Ref        string             `json:"$ref,omitempty"`
	Type       any                `json:"type,omitempty"` // a name or a list of names
	Items      *schema            `json:"items,omitempty"`
	Properties map[string]*schema `json:"properties,omitempty"`
	Additional any                `json:"additionalProperties,omitempty"` // false or a *schema
	Pattern    string             `json:"pattern,omitempty"`
}

// definitions holds the schemas of struct types by name.
type definitions map[string]*schema

func (d definitions) describe(t reflect.Type) *schema {
	if t == reflect.TypeFor[time.Duration]() || t == reflect.TypeFor[config.Bytes]() {
		return &schema{Ref: "#/definitions/quantity"}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return d.describe(t.Elem())
	case reflect.Bool:
		return &schema{Type: "boolean"}
	case reflect.Int:
		return &schema{Type: "integer"}
	case reflect.Slice:
		return &schema{Type: "array", Items: d.describe(t.Elem())}
	case reflect.Map:
		return &schema{Type: "object", Additional: d.describe(t.Elem())}
	case reflect.Struct:
		object := &schema{Type: "object", Properties: map[string]*schema{}, Additional: false}
		for _, field := range reflect.VisibleFields(t) {
			if key, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); key != "" && key != "-" {
				object.Properties[key] = d.describe(field.Type)
			}
		}
		d[t.Name()] = object
		return &schema{Ref: "#/definitions/" + t.Name()}
	}
	return &schema{Ref: "#/definitions/scalar"}
}
