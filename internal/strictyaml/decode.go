package strictyaml

import (
	"encoding"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"loggia/internal/textinput"
)

// Limits on a file. Aliases can repeat a node or form a cycle, so the expanded document has limits of its own.
const (
	maxErrors       = 20
	maxDepth        = 100
	maxExpandedSize = 16 << 20 // bytes of all keys and values, plus nodeSize for each
	nodeSize        = 16
)

type decoder struct {
	decoded
	file        string
	lenient     bool // see DecodeLenient
	firstOnly   bool // see DecodeFirst
	depth, size int
	aborted     bool
	errs        []error
}

func (d *decoder) fail(n *yaml.Node, path, format string, args ...any) {
	if !d.aborted {
		d.errs = append(d.errs, &Error{File: d.file, Line: n.Line, Path: path, Message: fmt.Sprintf(format, args...)})
		d.aborted = len(d.errs) >= maxErrors
	}
}

func (d *decoder) warn(n *yaml.Node, path, format string, args ...any) {
	if len(d.warnings) < maxErrors {
		at := Error{File: d.file, Line: n.Line, Path: path, Message: fmt.Sprintf(format, args...)}
		d.warnings = append(d.warnings, at.Error())
	}
}

// admit counts a node against the limits, and reports whether decoding continues.
func (d *decoder) admit(n *yaml.Node) bool {
	d.size += nodeSize + len(resolve(n).Value)
	if d.size > maxExpandedSize || d.depth > maxDepth {
		d.fail(n, "", "too large: with aliases expanded, the limits are %d MiB and %d levels", maxExpandedSize>>20, maxDepth)
		d.aborted = true
	}
	return !d.aborted
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool {
	return resolve(n).Kind == yaml.ScalarNode && n.ShortTag() == "!!null"
}

func (d *decoder) decode(n *yaml.Node, out reflect.Value, path string) {
	if !d.admit(n) || isNull(n) {
		return
	}
	d.depth++
	defer func() { d.depth-- }()

	if out.Kind() == reflect.Pointer {
		if out.IsNil() {
			out.Set(reflect.New(out.Type().Elem()))
		}
		out = out.Elem()
	}

	value := resolve(n)
	_, isText := out.Addr().Interface().(encoding.TextUnmarshaler)
	switch kind := out.Kind(); {
	case !d.lenient && !strings.HasPrefix(value.ShortTag(), "!!"):
		d.fail(n, path, "YAML tags such as %.64q are not supported; quote a value that starts with !", value.Tag)
	case !isText && (kind == reflect.Struct || kind == reflect.Map):
		d.decodeMapping(n, out, path, map[string]bool{})
	case !isText && kind == reflect.Slice:
		d.decodeList(n, out, path)
	case value.Kind != yaml.ScalarNode:
		d.fail(n, path, "must be a single value; quote it if it starts with [ or {")
	default:
		if !isText && out.Type() != reflect.TypeFor[time.Duration]() && (out.CanInt() || out.CanUint() || out.CanFloat()) {
			value = d.asDecimal(value, path)
		}
		if err := d.decodeScalar(value, out); err != nil {
			d.fail(n, path, "%s", strings.TrimPrefix(err.Error(), fmt.Sprintf("line %d: ", value.Line)))
		}
	}
}

// octal matches the numbers that the library reads as octal, and that have another value in decimal.
var octal = regexp.MustCompile(`^([-+]?)0+([1-7][0-7]+)$`)

// asDecimal removes the leading zeros of a number.
func (d *decoder) asDecimal(n *yaml.Node, path string) *yaml.Node {
	parts := octal.FindStringSubmatch(strings.ReplaceAll(n.Value, "_", ""))
	if parts == nil || n.ShortTag() == "!!str" {
		return n
	}
	decimal := *n
	decimal.Value = parts[1] + parts[2]
	d.warn(n, path, "%.64s is read as %.64s, not as an octal number; remove the leading zero", n.Value, decimal.Value)
	return &decimal
}

func (d *decoder) decodeScalar(n *yaml.Node, out reflect.Value) (err error) {
	switch target := out.Addr().Interface().(type) {
	case *time.Duration:
		*target, err = textinput.ParseDuration(n.Value)
		return err
	case yaml.Unmarshaler:
		return target.UnmarshalYAML(n)
	case encoding.TextUnmarshaler:
		return target.UnmarshalText([]byte(n.Value))
	}
	err = n.Decode(out.Addr().Interface())
	var number float64
	switch whole := out.CanInt() || out.CanUint(); {
	case whole && (err != nil || !d.lenient && (n.Decode(&number) != nil || number != float64(int64(number)))):
		return fmt.Errorf("%.64q: must be a whole number, without quotes", n.Value)
	case err == nil:
		return nil
	case out.Kind() == reflect.Bool:
		return fmt.Errorf("%.64q: must be true or false, without quotes", n.Value)
	case out.CanFloat():
		return fmt.Errorf("%.64q: must be a number, without quotes", n.Value)
	}
	return fmt.Errorf("%.64q: must be text", n.Value)
}

// decodeList skips null items.
func (d *decoder) decodeList(n *yaml.Node, out reflect.Value, path string) {
	if resolve(n).Kind != yaml.SequenceNode {
		d.fail(n, path, "must be a list, such as [a, b]")
		return
	}
	out.Set(reflect.MakeSlice(out.Type(), 0, 0))
	for i, item := range resolve(n).Content {
		element := reflect.New(out.Type().Elem()).Elem()
		d.decode(item, element, extend(path, i))
		if d.aborted {
			return
		}
		if !isNull(item) {
			out.Set(reflect.Append(out, element))
		}
	}
}

// decodeMapping decodes the entries whose keys are not in done, and adds them. A mapping's own entries come before
// those of its merge key.
func (d *decoder) decodeMapping(n *yaml.Node, out reflect.Value, path string, done map[string]bool) {
	if resolve(n).Kind != yaml.MappingNode {
		d.fail(n, path, `must consist of "key: value" entries`)
		return
	}
	if out.Kind() == reflect.Map && out.IsNil() {
		out.Set(reflect.MakeMap(out.Type()))
	}

	var merged []*yaml.Node
	entries := resolve(n).Content
	keys := map[string]int{}
	if len(entries) > 2*maxScannedKeys {
		d.keys[resolve(n)] = keys
	}
	for i := 0; i+1 < len(entries) && d.admit(entries[i]); i += 2 {
		key, value := resolve(entries[i]), entries[i+1]
		switch first, duplicate := keys[key.Value]; {
		case key.Kind != yaml.ScalarNode:
			d.fail(entries[i], path, "a key must be a single value; quote it if it starts with [ or {")
		case duplicate:
			d.fail(entries[i], path, "duplicate key %.64q; merge it with the one on line %d", key.Value, entries[first].Line)
		case key.ShortTag() == "!!merge" && resolve(value).Kind == yaml.SequenceNode:
			merged = resolve(value).Content
		case key.ShortTag() == "!!merge":
			merged = []*yaml.Node{value}
		case !done[key.Value]:
			done[key.Value] = true
			d.decodeEntry(key, value, out, path)
		}
		keys[key.Value] = i
	}

	d.depth++
	for _, source := range merged {
		if d.admit(source) {
			d.decodeMapping(source, out, path, done)
		}
	}
	d.depth--
}

func (d *decoder) decodeEntry(key, value *yaml.Node, out reflect.Value, path string) {
	if out.Kind() == reflect.Map {
		element := reflect.New(out.Type().Elem()).Elem()
		d.decode(value, element, extend(path, key.Value))
		out.SetMapIndex(reflect.ValueOf(key.Value).Convert(out.Type().Key()), element)
	} else if field, known := Fields(out.Type())[key.Value]; known {
		d.decode(value, out.FieldByIndex(field.Index), extend(path, key.Value))
		if isNull(value) && strings.HasSuffix(field.Tag.Get("yaml"), ",nullempty") {
			out.FieldByIndex(field.Index).Set(reflect.MakeSlice(field.Type, 0, 0))
		}
		if strings.HasSuffix(field.Tag.Get("yaml"), ",nonempty") {
			d.refuseBlank(key, value, extend(path, key.Value))
		}
	} else {
		d.fail(key, path, "unknown key %.64q; %s", key.Value, suggestKey(key.Value, Fields(out.Type())))
	}
}

// isBlank reports whether a node is null, or text of only white space.
func isBlank(n *yaml.Node) bool {
	return isNull(n) || resolve(n).Kind == yaml.ScalarNode && strings.TrimSpace(resolve(n).Value) == ""
}

// refuseBlank fails if a value, or an item of a list, is blank.
func (d *decoder) refuseBlank(key, value *yaml.Node, path string) {
	if isBlank(value) {
		d.fail(key, path, "is empty; give it a value, or remove the key to accept the default")
	}
	for i, item := range resolve(value).Content {
		if resolve(value).Kind == yaml.SequenceNode && isBlank(item) {
			d.fail(item, extend(path, i), "is empty; give it a value, or remove the item")
		}
	}
}
