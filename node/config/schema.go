package config

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/agnivade/levenshtein"
	"go.yaml.in/yaml/v3"

	"loggia/internal/textinput"
)

// Limits on what is reported about a file.
const (
	maxReportedErrors = 20
	maxKeyLength      = 64
)

// decode reads a YAML document into o. Errors name the line and the key.
func (o *Options) decode(document *yaml.Node) error {
	checker := schemaChecker{visited: map[typedNode]bool{}}
	for _, root := range document.Content {
		checker.check(root, reflect.TypeFor[Options](), "")
	}
	if len(checker.errs) > 0 {
		return errors.Join(checker.errs...)
	}
	return document.Decode(o)
}

// explainSyntaxError points at the usual causes of a YAML error, which come from pasting and are hard to see.
func explainSyntaxError(err error, text string) error {
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(strings.TrimLeft(line, " "), "#")
		switch {
		case strings.HasPrefix(line, "\t"):
			return fmt.Errorf("%w; line %d is indented with a tab: use spaces", err, i+1)
		case strings.Contains(line, "\u00a0"):
			return fmt.Errorf("%w; line %d has a no-break space: use a plain space", err, i+1)
		case strings.HasPrefix(line, "```"):
			return fmt.Errorf("%w; line %d is a Markdown fence: remove it", err, i+1)
		}
	}
	return err
}

// schemaChecker compares a YAML tree with the Go types that it will be decoded into.
type schemaChecker struct {
	visited map[typedNode]bool // aliases can repeat a node or form a cycle
	errs    []error
}

type typedNode struct {
	node   *yaml.Node
	target reflect.Type
}

func (c *schemaChecker) fail(n *yaml.Node, path, problem string) {
	if path != "" {
		problem = path + ": " + problem
	}
	c.errs = append(c.errs, fmt.Errorf("line %d: %s", n.Line, problem))
}

// check returns the node to decode in place of n. Durations are rewritten in Go's syntax, the only one that
// the YAML library reads.
func (c *schemaChecker) check(n *yaml.Node, target reflect.Type, path string) *yaml.Node {
	value := n
	if n.Kind == yaml.AliasNode {
		value = n.Alias
	}
	if target.Kind() == reflect.Pointer {
		target = target.Elem()
	}
	if value.ShortTag() == "!!null" || len(c.errs) >= maxReportedErrors || c.visited[typedNode{value, target}] {
		return n
	}
	c.visited[typedNode{value, target}] = value.Kind != yaml.ScalarNode
	switch kind := target.Kind(); {
	case kind == reflect.Struct || kind == reflect.Map:
		c.checkMapping(value, target, path)
	case kind == reflect.Slice && value.Kind != yaml.SequenceNode:
		c.fail(n, path, "must be a list, such as [a, b]")
	case kind == reflect.Slice:
		for i, item := range value.Content {
			value.Content[i] = c.check(item, target.Elem(), fmt.Sprintf("%s[%d]", path, i))
		}
	case value.Kind != yaml.ScalarNode:
		c.fail(n, path, "must be a single value; quote it if it starts with [ or {")
	case target == reflect.TypeFor[time.Duration]():
		d, err := textinput.ParseDuration(value.Value)
		if err != nil {
			c.fail(n, path, err.Error())
		}
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: d.String(), Line: n.Line}
	case target == reflect.TypeFor[Bytes]():
		if _, err := ParseBytes(value.Value); err != nil {
			c.fail(n, path, err.Error())
		}
	case kind == reflect.Bool && value.Decode(new(bool)) != nil:
		c.fail(n, path, fmt.Sprintf("%.64q: must be true or false, without quotes", value.Value))
	case kind == reflect.Int && value.Decode(new(int)) != nil:
		c.fail(n, path, fmt.Sprintf("%.64q: must be a whole number, without quotes", value.Value))
	}
	return n
}

func (c *schemaChecker) checkMapping(n *yaml.Node, target reflect.Type, path string) {
	if n.Kind != yaml.MappingNode {
		c.fail(n, path, `must consist of "key: value" entries`)
		return
	}
	fields := fieldsByKey(target)
	for i := 0; i+1 < len(n.Content) && len(c.errs) < maxReportedErrors; i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		field, known := fields[key.Value]
		switch {
		case key.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
			c.check(value, reflect.SliceOf(target), path)
		case key.ShortTag() == "!!merge":
			c.check(value, target, path)
		case target.Kind() == reflect.Map:
			n.Content[i+1] = c.check(value, target.Elem(), joinKey(path, key.Value))
		case known:
			n.Content[i+1] = c.check(value, field.Type, joinKey(path, key.Value))
		default:
			name := key.Value[:min(len(key.Value), maxKeyLength)]
			c.fail(key, path, fmt.Sprintf("unknown key %q; %s", name, suggestKey(name, fields)))
		}
	}
}

// fieldsByKey returns the fields of a struct by their YAML keys, and nothing for other types.
func fieldsByKey(t reflect.Type) map[string]reflect.StructField {
	fields := map[string]reflect.StructField{}
	if t.Kind() != reflect.Struct {
		return fields
	}
	for _, field := range reflect.VisibleFields(t) {
		if key, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); key != "" && key != "-" {
			fields[key] = field
		}
	}
	return fields
}

func joinKey(path, key string) string { return strings.TrimPrefix(path+"."+key, ".") }

// suggestKey names the nearest key of a section or of its subsections, or lists the section's keys.
func suggestKey(unknown string, fields map[string]reflect.StructField) string {
	keys := slices.Sorted(maps.Keys(fields))
	suggestion, best := "valid keys are "+strings.Join(keys, ", "), max(2, len(unknown)/3)+1
	consider := func(spelling, text string) {
		if distance := levenshtein.ComputeDistance(strings.ToLower(unknown), spelling); distance < best {
			suggestion, best = fmt.Sprintf("did you mean %s?", text), distance
		}
	}
	for _, key := range keys {
		consider(key, fmt.Sprintf("%q", key))
	}
	for _, section := range keys {
		for _, key := range slices.Sorted(maps.Keys(fieldsByKey(fields[section].Type))) {
			nested := fmt.Sprintf("%q under %q", key, section)
			consider(key, nested)
			consider(section+"_"+key, nested)
		}
	}
	return suggestion
}
