package apply

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"

	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/printable"
	"loggia/internal/strictyaml"
)

// field is one key of a settings struct. File describes its tags.
type field struct {
	key string
	reflect.StructField
}

func (f field) has(option string) bool {
	return slices.Contains(strings.Split(f.Tag.Get("apply"), ","), option)
}

func (f field) in(settings any) reflect.Value {
	return reflect.ValueOf(settings).Elem().FieldByIndex(f.Index)
}

// fieldsOf iterates over the fields of the struct that settings points to, in their order.
func fieldsOf(settings any) iter.Seq[field] {
	var all []field
	for key, f := range strictyaml.Fields(reflect.TypeOf(settings).Elem()) {
		all = append(all, field{key, f})
	}
	slices.SortFunc(all, func(a, b field) int { return slices.Compare(a.Index, b.Index) })
	return slices.Values(all)
}

// blank returns default settings of the same kind.
func blank(s settings) settings { return reflect.New(reflect.TypeOf(s).Elem()).Interface().(settings) }

// normalize applies the rules of a resource's tags and then those of its kind. The cluster's resources go through it
// too, so that equal settings have equal values. Their errors are ignored, because the cluster has accepted them.
func normalize(at address, s settings) error {
	return cmp.Or(normalizeByTags(s), s.normalize(at))
}

func normalizeByTags(settings any) (err error) {
	for f := range fieldsOf(settings) {
		switch value := f.in(settings).Addr().Interface().(type) {
		case *[]string:
			if f.has("set") {
				*value = sortedSet(*value)
			}
		case *string:
			if f.has("region") && *value != "" {
				*value = string(gallery.NormalizeRegion(*value))
				if _, invalid := gallery.ParseRegionName(*value); invalid != nil {
					err = invalidf(f.key, "%s", rule(invalid))
				}
			}
			if choices := strings.Split(f.Tag.Get("choices"), ","); len(choices) > 1 && *value != "" {
				*value = param.Choice(*value, choices...)
				if !slices.Contains(choices, *value) {
					err = invalidf(f.key, "%.64q: must be one of %s", *value, strings.Join(choices, ", "))
				}
				omit(value, choices[0])
			}
		}
	}
	return err
}

// sortedSet sorts names and drops duplicates, ignoring case.
func sortedSet(names []string) []string {
	names = slices.Clone(names)
	slices.SortStableFunc(names, func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) })
	return slices.CompactFunc(names, strings.EqualFold)
}

// without returns the names that others lacks, ignoring case.
func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return containsName(others, name) })
}

// omit replaces a default with the zero value.
func omit[T comparable](value *T, byDefault T) {
	if *value == byDefault {
		*value = *new(T)
	}
}

// omitName is omit for a name, which ignores case.
func omitName(value *string, byDefault string) {
	if strings.EqualFold(*value, byDefault) {
		*value = ""
	}
}

// keepOmitted gives the fields with the option keep their stored values if the file omits them.
func keepOmitted(want, old settings) {
	for f := range fieldsOf(want) {
		if f.has("keep") && f.in(want).IsZero() {
			f.in(want).Set(f.in(old))
		}
	}
}

// FieldChange is one changed value. A value that is nil is the default.
type FieldChange struct {
	Field string `json:"field"` // such as tags.team
	From  any    `json:"from"`
	To    any    `json:"to"`

	field field
}

// compare lists the differences between two normalized settings of one kind. It hides the queries of URLs.
func compare(old, want settings) (changes []FieldChange) {
	from, to := strictyaml.Plain(old).(map[string]any), strictyaml.Plain(want).(map[string]any)
	for f := range fieldsOf(want) {
		if f.has("unstored") || f.has("separate") {
			continue
		}
		if !f.has("name") || !strings.EqualFold(jsonText(lowerKeys(from[f.key])), jsonText(lowerKeys(to[f.key]))) {
			changes = append(changes, compareValues(f, f.key, from[f.key], to[f.key])...)
		}
	}
	return changes
}

func compareValues(f field, path string, from, to any) (changes []FieldChange) {
	if reflect.DeepEqual(from, to) {
		return nil
	}
	fromMap, _ := from.(map[string]any)
	toMap, _ := to.(map[string]any)
	if fromMap == nil && toMap == nil {
		if f.has("url") {
			from, to = redact(from), redact(to)
		}
		return []FieldChange{{path, from, to, f}}
	}
	keys := slices.Sorted(maps.Keys(fromMap))
	for _, key := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(keys, maps.Keys(toMap))))) {
		changes = append(changes, compareValues(f, path+"."+key, fromMap[key], toMap[key])...)
	}
	return changes
}

func lowerKeys(value any) any {
	m, isMap := value.(map[string]any)
	if !isMap {
		return value
	}
	lower := map[string]any{}
	for key, item := range m {
		lower[strings.ToLower(key)] = item
	}
	return lower
}

func redact(url any) any {
	if text, ok := url.(string); ok {
		return printable.URL(text)
	}
	return url
}

func jsonText(value any) string {
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	_ = e.Encode(value) // plain values always encode
	return strings.TrimSuffix(text.String(), "\n")
}

// ValueText formats a value of a FieldChange for people. It replaces PEM and PGP blocks with a digest.
func ValueText(value any) string {
	text, isText := value.(string)
	switch {
	case value == nil:
		return "(default)"
	case strings.HasPrefix(text, "-----BEGIN "):
		return fmt.Sprintf("(%d lines, digest %.12s)", strings.Count(text, "\n"), digest.Of([]byte(text)).String())
	case isText && text != "" && !strings.ContainsAny(text, " \n\t\"("):
		return text
	}
	return jsonText(value)
}

// invalidf returns an error about one key of a resource. The key may be empty.
func invalidf(key, format string, args ...any) error {
	return refusef(gallery.ErrInvalid, key, format, args...)
}

// refusef is invalidf with another kind of error, which selects the exit code.
func refusef(kind gallery.Kind, key, format string, args ...any) error {
	return &gallery.Error{Kind: kind, Field: key, Message: fmt.Sprintf(format, args...)}
}

// rule returns the message of a validation error without its field.
func rule(err error) string {
	if e, ok := errors.AsType[*gallery.Error](err); ok && e.Message != "" {
		return e.Message
	}
	return err.Error()
}

// apiPaths turns the field paths of package gallery's errors into keys of the file.
var apiPaths = strings.NewReplacer("properties.sharingProfile.communityGalleryInfo.", "community.",
	"properties.identifier.", "", "properties.permissions[0].", "", "properties.permissions", "actions",
	"properties.activeKey.keyUrl", "key", "properties.softDeletePolicy", "softDeleteDays", "properties.roleName", "name",
	"properties.disallowed.diskTypes", "disallowedDiskTypes", "properties.", "", "maxAgeSeconds", "maxAge",
	"keepUsedSeconds", "keepUsed", "keepReleasedSeconds", "keepReleased")

// problem is an error at a line of a file. It has its cause's kind, but hides its API field from the CLI, which would
// replace that with a flag.
type problem struct {
	error
	kind gallery.Kind
}

func (p problem) Is(target error) bool { return target == p.kind || target == p.kind.Parent() }

// problem places an error at the key that it is about, or else at the resource.
func (r resource) problem(err error) error {
	e, ok := errors.AsType[*gallery.Error](err)
	if !ok {
		return problem{r.position.Errorf("%v", err), gallery.KindOf(err)}
	}
	path := apiPaths.Replace(e.Field)
	message := apiPaths.Replace(rule(err))
	at := r.position
	key, _, _ := strings.Cut(strings.ReplaceAll(path, "[", "."), ".")
	if _, known := strictyaml.Fields(reflect.TypeOf(r.settings).Elem())[key]; known {
		at = at.At(key)
	} else {
		key = ""
	}
	message = strings.TrimPrefix(message, path+": ")
	if path != key {
		message = path + ": " + message
	}
	return problem{at.Errorf("%s", message), e.Kind}
}

// maxProblems limits the errors that are reported at once.
const maxProblems = 20

func joinProblems(all []error) error {
	if len(all) > maxProblems {
		all = append(all[:maxProblems:maxProblems], errors.New("and more"))
	}
	return errors.Join(all...)
}
