// Package strictyaml decodes YAML files that people write. Unknown keys, duplicate keys and wrong types are errors
// that name the file, the line and a likely fix.
//
// A target consists of structs with `yaml:"key"` tags (or `yaml:",inline"`), maps with string keys, slices, pointers,
// strings, booleans, numbers, time.Duration in the syntax of textinput.ParseDuration, and types that implement
// encoding.TextUnmarshaler. A string gets its value as written, so 1.10 stays "1.10", and 010 is the number 10. A
// missing or null value leaves its field unchanged, so that callers can set defaults first. The exception is a slice
// with the tag `yaml:"key,nullempty"`, which null makes empty but not nil. A field with the tag
// `yaml:"key,nonempty"` may be missing, but neither it nor an item of it may be null or blank. Anchors, aliases and merge
// keys work.
package strictyaml

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"loggia/internal/textinput"
)

// DecodeFile decodes the file at path into the value that target points to. See Decode.
func DecodeFile(path string, target any) (Position, error) {
	text, err := textinput.ReadFile(path)
	if err != nil {
		return Position{}, err
	}
	return Decode(path, text, target)
}

// Decode decodes one YAML document into the value that target points to, and returns the position of its root. The
// text may be UTF-8 or UTF-16, with any line endings, and may be empty. file is only for messages. The error joins up
// to 20 values of type *Error.
func Decode(file string, text []byte, target any) (Position, error) {
	return (&decoder{file: file}).decodeDocument(text, target)
}

// DecodeLenient is like Decode, but ignores YAML tags such as !env, and truncates a fraction where a whole number
// belongs. It is for released formats that accept both.
func DecodeLenient(file string, text []byte, target any) (Position, error) {
	return (&decoder{file: file, lenient: true}).decodeDocument(text, target)
}

// DecodeFirst is like DecodeLenient, but only warns of further documents.
func DecodeFirst(file string, text []byte, target any) (Position, error) {
	return (&decoder{file: file, lenient: true, firstOnly: true}).decodeDocument(text, target)
}

func (d *decoder) decodeDocument(text []byte, target any) (Position, error) {
	file := d.file
	root := Position{file: file}
	if len(text) > textinput.MaxFileSize {
		return root, root.Errorf("larger than %d bytes", textinput.MaxFileSize)
	}

	text = textinput.Normalize(text)
	parser := yaml.NewDecoder(bytes.NewReader(text))
	var document yaml.Node
	if err := parser.Decode(&document); errors.Is(err, io.EOF) {
		return root, nil
	} else if err != nil {
		return root, syntaxError(file, err, string(text))
	}

	for {
		var next yaml.Node
		err := parser.Decode(&next)
		switch {
		case errors.Is(err, io.EOF):
		case err == nil && isNull(next.Content[0]): // a final ---
			continue
		case d.firstOnly:
			d.warn(&next, "", "only the first document is read")
		case err == nil:
			return root, &Error{File: file, Line: next.Line, Message: "contains more than one document"}
		default:
			return root, syntaxError(file, err, string(text))
		}
		break
	}

	d.root, d.keys = document.Content[0], map[*yaml.Node]map[string]int{}
	d.decode(d.root, reflect.ValueOf(target).Elem(), "")
	if len(d.errs) == 0 {
		root.decoded = &d.decoded
	}
	return root, errors.Join(d.errs...)
}

var syntaxPrefix = regexp.MustCompile(`^yaml: (?:line (\d+): )?`)

// syntaxError points at the usual causes of a YAML error, which come from pasting and are hard to see.
func syntaxError(file string, err error, text string) error {
	e := &Error{File: file, Message: err.Error()}
	if prefix := syntaxPrefix.FindStringSubmatch(e.Message); prefix != nil {
		e.Line, _ = strconv.Atoi(prefix[1])
		e.Message = e.Message[len(prefix[0]):]
	}
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(strings.TrimLeft(line, " "), "#")
		switch {
		case strings.HasPrefix(line, "\t"):
			e.Message += fmt.Sprintf("; line %d is indented with a tab: use spaces", i+1)
		case strings.Contains(line, "\u00a0"):
			e.Message += fmt.Sprintf("; line %d has a no-break space: use a plain space", i+1)
		case strings.HasPrefix(line, "```"):
			e.Message += fmt.Sprintf("; line %d is a Markdown fence: remove it", i+1)
		case strings.HasPrefix(line, "<<<<<<<"):
			e.Message += fmt.Sprintf("; line %d is a merge conflict marker: resolve the conflict", i+1)
		default:
			continue
		}
		break
	}
	return e
}
