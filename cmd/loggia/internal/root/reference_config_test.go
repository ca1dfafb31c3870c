package root

import (
	"cmp"
	"fmt"
	"go/ast"
	"reflect"
	"strings"
	"testing"
	"time"

	"loggia/node/config"
)

const configPreface = `# Configuration reference

The server reads one YAML file. Flags override environment variables, which override the file. Unknown keys are errors.

## Value formats

| Value | Accepted forms |
|---|---|
| Duration | 0, 100ms, 90s, 15m, 12h, 30d, 2w, 1d12h. A day is 24 hours. Only 0 needs no unit. |
| Size | 4096 (bytes); 10G, 10GB (powers of 1000); 10Gi, 10GiB (powers of 1024). K to P, in either case. |
| LOGGIA_ADDRESS | https://a:7443, b:7443. The scheme defaults to https and the port to 443. |
| Configuration, certificate, credential and token files | UTF-8, or UTF-16 with a byte order mark; any line endings |

The configuration file is limited to 1 MiB, and a certificate file to 4 MiB.

## Keys

| Key | Type | Description |
|---|---|---|
`

// configReference lists the keys of config.Options. A key's description is the comment on its field.
func configReference(t *testing.T) string {
	comments := fieldComments(t)
	var b strings.Builder
	b.WriteString(configPreface)
	var describe func(key string, typ reflect.Type, comment string)
	describe = func(key string, typ reflect.Type, comment string) {
		switch kind := typ.Kind(); {
		case kind == reflect.Pointer:
			describe(key, typ.Elem(), comment)
		case kind == reflect.Map:
			describe(key+".NAME", typ.Elem(), comment)
		case kind == reflect.Slice && typ.Elem().Kind() == reflect.Struct:
			describe(key+"[]", typ.Elem(), comment)
		case typ == reflect.TypeFor[config.S3]() && key != "s3":
			b.WriteString(markdownRow("`"+key+"`", "[S3 keys](#s3-keys)", comment))
		case kind == reflect.Struct:
			if comment != "" {
				b.WriteString(markdownRow("`"+key+"`", "section", comment))
			}
			for _, field := range reflect.VisibleFields(typ) {
				if name, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); name != "" && name != "-" {
					describe(strings.TrimPrefix(key+"."+name, "."), field.Type, comments[typ.String()+"."+field.Name])
				}
			}
		default:
			if comment == "" {
				t.Errorf("configuration key %s has no description: add a comment to its field", key)
			}
			b.WriteString(markdownRow("`"+key+"`", configTypeName(typ), comment))
		}
	}
	describe("", reflect.TypeFor[config.Options](), "")
	b.WriteString("\n## S3 keys\n\nEach `s3` section above takes these keys.\n\n| Key | Type | Description |\n|---|---|---|\n")
	describe("s3", reflect.TypeFor[config.S3](), "")
	b.WriteString("\n## Flags and environment variables\n\n| Flag | Variable | Description |\n|---|---|---|\n")
	for _, s := range config.Settings() {
		b.WriteString(markdownRow("`--"+s.Flag+"`", "`"+s.Env()+"`", s.Help))
	}
	return b.String()
}

func configTypeName(typ reflect.Type) string {
	switch {
	case typ == reflect.TypeFor[time.Duration]():
		return "duration"
	case typ == reflect.TypeFor[config.Bytes]():
		return "size"
	case typ.Kind() == reflect.Slice:
		return "list"
	case typ.Kind() == reflect.Float64:
		return "number"
	}
	return typ.Kind().String()
}

// fieldComments returns the comments of struct fields by "package.Type.Field".
func fieldComments(t *testing.T) map[string]string {
	comments := map[string]string{}
	inspectShippedCode(t, `yaml:"`, func(pkg string, n ast.Node) {
		spec, ok := n.(*ast.TypeSpec)
		if !ok {
			return
		}
		if structure, ok := spec.Type.(*ast.StructType); ok {
			for _, field := range structure.Fields.List {
				for _, name := range field.Names {
					doc := strings.TrimPrefix(strings.TrimPrefix(field.Doc.Text(), name.Name+" "), "is ")
					comments[fmt.Sprintf("%s.%s.%s", pkg, spec.Name, name)] = cmp.Or(field.Comment.Text(), doc)
				}
			}
		}
	})
	return comments
}
