package strictyaml

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"loggia/internal/lazyregexp"
	"loggia/internal/printable"
	"loggia/internal/textinput"
)

// maxFlowList is the length in bytes up to which a list of single values is written on one line.
const maxFlowList = 72

// Encode writes a value in the form that Decode reads. Struct fields keep their order and are omitted if they are zero
// or empty. Map keys are sorted. Types that implement encoding.TextUnmarshaler are not supported.
func Encode(value any) ([]byte, error) { return EncodeNode(toNode(reflect.ValueOf(value))) }

// EncodeNode writes a tree of nodes so that it is safe to print: all control characters but the line breaks of a block
// become escapes, and the decoded value stays the same. It changes the style of the nodes that need escapes.
func EncodeNode(n *yaml.Node) ([]byte, error) {
	quoteControls(n)
	var out bytes.Buffer
	e := yaml.NewEncoder(&out)
	e.SetIndent(2)
	err := cmp.Or(e.Encode(n), e.Close())
	// The library leaves bidirectional controls as they are. They are now within double quotes, where JSON's escapes are valid.
	return printable.JSON(out.Bytes()), err
}

func quoteControls(n *yaml.Node) {
	text := strings.ReplaceAll(n.Value, "\n", "")
	if n.Kind == yaml.ScalarNode && printable.Line(text) != text {
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		quoteControls(child)
	}
}

// Plain returns what Encode would write as map[string]any, []any, string, bool and int64 values, for JSON and for
// comparisons.
func Plain(value any) any { return plain(reflect.ValueOf(value)) }

func plain(v reflect.Value) any {
	switch v = indirect(v); {
	case v.Kind() == reflect.Struct || v.Kind() == reflect.Map:
		out := map[string]any{}
		for _, e := range entriesOf(v) {
			out[e.key] = plain(e.value)
		}
		return out
	case v.Kind() == reflect.Slice:
		out := make([]any, v.Len())
		for i := range out {
			out[i] = plain(v.Index(i))
		}
		return out
	case v.Type() == reflect.TypeFor[time.Duration]():
		return textinput.FormatDuration(time.Duration(v.Int()))
	case v.CanInt():
		return v.Int()
	}
	return v.Interface()
}

// indirect treats a nil pointer as one to the zero value.
func indirect(v reflect.Value) reflect.Value {
	if v.Kind() == reflect.Pointer && v.IsNil() {
		return reflect.Zero(v.Type().Elem())
	}
	return reflect.Indirect(v)
}

type entry struct {
	key   string
	value reflect.Value
}

func entriesOf(v reflect.Value) (entries []entry) {
	if v.Kind() == reflect.Map {
		for key, value := range v.Seq2() {
			entries = append(entries, entry{key.String(), value})
		}
		slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.key, b.key) })
		return entries
	}
	fields := Fields(v.Type())
	inOrder := func(a, b string) int { return slices.Compare(fields[a].Index, fields[b].Index) }
	for _, key := range slices.SortedFunc(maps.Keys(fields), inOrder) {
		if value := v.FieldByIndex(fields[key].Index); !isEmpty(value) {
			entries = append(entries, entry{key, value})
		}
	}
	return entries
}

func isEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Map, reflect.Slice:
		return v.Len() == 0
	case reflect.Struct:
		return len(entriesOf(v)) == 0
	}
	return v.IsZero()
}

func toNode(v reflect.Value) *yaml.Node {
	switch v = indirect(v); v.Kind() {
	case reflect.Struct, reflect.Map:
		n := &yaml.Node{Kind: yaml.MappingNode}
		for _, e := range entriesOf(v) {
			n.Content = append(n.Content, textNode(e.key), toNode(e.value))
		}
		return n
	case reflect.Slice:
		n := &yaml.Node{Kind: yaml.SequenceNode}
		length := 0
		for _, item := range v.Seq2() {
			element := toNode(item)
			n.Content = append(n.Content, element)
			length += len(element.Value) + len(", ")
			if element.Kind != yaml.ScalarNode {
				length += maxFlowList
			}
		}
		if length <= maxFlowList {
			n.Style = yaml.FlowStyle
		}
		return n
	}

	value := plain(v)
	if text, ok := value.(string); ok {
		return textNode(text)
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(value)}
}

var (
	// simpleText is written as it is, or as a block if it has several lines. The library adds the quotes that it needs.
	simpleText = lazyregexp.New(`^[\pL\pN/@*{-][\pL\pN\n -~]*$`)
	// yaml11Boolean is text that older parsers, such as those of some editors, do not read as text.
	yaml11Boolean = regexp.MustCompile(`(?i)^(y|n|yes|no|on|off)$`)
)

// textNode escapes unusual text, so that it is safe to print and survives textinput.Normalize.
func textNode(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	if !simpleText().MatchString(text) || yaml11Boolean.MatchString(text) || strings.HasSuffix(text, "\n\n") {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}
