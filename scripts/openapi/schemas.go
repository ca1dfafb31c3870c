package main

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/getkin/kin-openapi/openapi3"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/node/apitable"
)

// schemas converts Go types as encoding/json does. A type has separate schemas for requests and responses: a response
// always has the fields without omitempty, while a request may omit them but must not have unknown ones.
type schemas struct {
	components openapi3.Schemas
	types      map[string]reflect.Type // by component name
	comments   map[string]string       // by v1.Type.Field
}

func newSchemas(comments map[string]string) *schemas {
	return &schemas{components: openapi3.Schemas{}, types: map[string]reflect.Type{}, comments: comments}
}

func (s *schemas) content(body any, request bool) openapi3.Content {
	streamed, ok := body.(apitable.Stream)
	if !ok {
		return openapi3.NewContentWithJSONSchemaRef(s.of(reflect.TypeOf(body), request))
	}
	media := openapi3.NewMediaType().WithSchema(openapi3.NewStringSchema().WithFormat("binary"))
	if streamed.Item != nil { // OpenAPI 3.0 cannot describe the items of a stream
		media.Extensions = map[string]any{"x-item-schema": s.of(reflect.TypeOf(streamed.Item), request).Ref}
	}
	return openapi3.Content{streamed.MediaType: media}
}

func (s *schemas) of(t reflect.Type, request bool) *openapi3.SchemaRef {
	var out *openapi3.Schema
	switch kind, zero := t.Kind(), reflect.Zero(t); {
	case kind == reflect.Pointer:
		return s.of(t.Elem(), request)
	case t == reflect.TypeFor[time.Time]():
		out = openapi3.NewDateTimeSchema()
	case kind == reflect.Interface, t == reflect.TypeFor[json.RawMessage]():
		out = openapi3.NewSchema()
	case kind == reflect.String, t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		out = openapi3.NewStringSchema()
	case kind == reflect.Bool:
		out = openapi3.NewBoolSchema()
	case zero.CanInt(), zero.CanUint():
		out = openapi3.NewInt64Schema()
	case zero.CanFloat():
		out = openapi3.NewFloat64Schema().WithFormat("double")
	case t == reflect.TypeFor[[]byte]():
		out = openapi3.NewBytesSchema()
	case kind == reflect.Slice:
		out = openapi3.NewArraySchema()
		out.Items = s.of(t.Elem(), request)
	case kind == reflect.Map:
		out = openapi3.NewObjectSchema()
		out.AdditionalProperties.Schema = s.of(t.Elem(), request)
	default:
		return s.object(t, request)
	}
	return out.NewRef()
}

func (s *schemas) object(t reflect.Type, request bool) *openapi3.SchemaRef {
	name := componentName(t, request)
	ref := &openapi3.SchemaRef{Ref: "#/components/schemas/" + name}
	if known, ok := s.types[name]; ok {
		if known != t {
			panic(fmt.Sprintf("%v and %v are both named %s; rename one in componentName", known, t, name))
		}
		return ref
	}
	out := openapi3.NewObjectSchema()
	s.types[name], s.components[name] = t, out.NewRef()
	if request {
		out.WithoutAdditionalProperties()
	}
	s.addFields(out, t, request)
	return ref
}

func (s *schemas) addFields(out *openapi3.Schema, t reflect.Type, request bool) {
	for field := range t.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Anonymous && name == "" {
			s.addFields(out, field.Type, request)
			continue
		}
		if name == "-" || !field.IsExported() {
			continue
		}
		name = cmp.Or(name, field.Name)
		always, kind := !strings.Contains(options, "omit"), field.Type.Kind()
		property := s.of(field.Type, request)
		if inline := property.Value; inline != nil {
			inline.Description = s.comments[t.String()+"."+field.Name]
			inline.Nullable = (always || request) && (kind == reflect.Slice || kind == reflect.Map)
		}
		out.Properties[name] = property
		if always && !request {
			out.Required = append(out.Required, name)
		}
	}
}

func componentName(t reflect.Type, request bool) string {
	switch name := t.Name(); {
	case t == reflect.TypeFor[gallery.Event]():
		return "ActivityEvent"
	case t == reflect.TypeFor[v1.Error](): // many languages reserve the name
		return "ErrorDetail"
	case strings.HasPrefix(name, "List["):
		return t.Field(0).Type.Elem().Name() + "List"
	case request && !strings.HasSuffix(name, "Request") && !strings.HasSuffix(name, "Patch"):
		return name + "Input"
	default:
		return name
	}
}

// fieldComments returns the comments of a package's struct fields, by package.Type.Field.
func fieldComments(dir string) (map[string]string, error) {
	names, _ := filepath.Glob(dir + "/*.go") // the pattern is valid
	if len(names) == 0 {
		return nil, fmt.Errorf("no Go files in %s; run this from the repository's root", dir)
	}
	comments := map[string]string{}
	for _, name := range names {
		source, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		prefix := ""
		for node := range ast.Preorder(source) {
			switch node := node.(type) {
			case *ast.TypeSpec:
				prefix = source.Name.Name + "." + node.Name.Name + "."
			case *ast.Field:
				if words := strings.Fields(node.Doc.Text() + node.Comment.Text()); len(words) > 0 && len(node.Names) > 0 {
					comments[prefix+node.Names[0].Name] = strings.Join(words, " ")
				}
			}
		}
	}
	return comments, nil
}
