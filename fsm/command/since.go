package command

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/internal/feature"
)

// A field that was added to a body after its kind was released has the tag `since:"N"`, and may be set from cluster
// version N on. Such fields are omitted when empty, so a body that uses none has the same bytes as in its first
// version.
const sinceTag = "since"

// sinceVersions returns the cluster versions that added fields to a body type, in ascending order. Version v of the
// body, for v >= 2, may use the fields added up to the cluster version at index v-2.
func sinceVersions(t reflect.Type) []uint32 {
	found := map[uint32]bool{}
	collectSinceVersions(t, found, map[reflect.Type]bool{})
	out := make([]uint32, 0, len(found))
	for n := range found {
		out = append(out, n)
	}
	slices.Sort(out)
	return out
}

func collectSinceVersions(t reflect.Type, found map[uint32]bool, seen map[reflect.Type]bool) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		collectSinceVersions(t.Elem(), found, seen)
	case reflect.Struct:
		if seen[t] {
			return
		}
		seen[t] = true
		for i := range t.NumField() {
			if n := since(t.Field(i)); n > 0 {
				found[n] = true
			}
			collectSinceVersions(t.Field(i).Type, found, seen)
		}
	}
}

func since(f reflect.StructField) uint32 {
	text, ok := f.Tag.Lookup(sinceTag)
	if !ok {
		return 0
	}
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		panic("the since tag of " + f.Name + " is no number") // tags are constants; a test walks them
	}
	return uint32(n)
}

// highestSinceInUse returns the highest since tag among the encoded fields in v, at any depth.
func highestSinceInUse(v reflect.Value) uint32 {
	var highest uint32
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			return highestSinceInUse(v.Elem())
		}
	case reflect.Slice:
		if !hasSinceTags(v.Type().Elem()) {
			return 0
		}
		for i := range v.Len() {
			highest = max(highest, highestSinceInUse(v.Index(i)))
		}
	case reflect.Struct:
		if !hasSinceTags(v.Type()) {
			return 0
		}
		for i := range v.NumField() {
			f := v.Field(i)
			if n := since(v.Type().Field(i)); n > highest && isEncoded(v.Type().Field(i), f) {
				highest = n
			}
			highest = max(highest, highestSinceInUse(f))
		}
	}
	return highest
}

// isEncoded reports whether an optional field has a value. omitempty also drops an empty slice or map that is not nil.
func isEncoded(field reflect.StructField, v reflect.Value) bool {
	if (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && strings.Contains(field.Tag.Get("cbor"), "omitempty") {
		return v.Len() > 0
	}
	return !v.IsZero()
}

var sinceTagCache sync.Map // reflect.Type -> bool: whether the type has a field with a since tag, at any depth

func hasSinceTags(t reflect.Type) bool {
	if known, ok := sinceTagCache.Load(t); ok {
		return known.(bool)
	}
	is := len(sinceVersions(t)) > 0
	sinceTagCache.Store(t, is)
	return is
}

// version returns the version of the kind's body that c needs.
func (d *Def) version(c Command) uint16 {
	if len(d.fieldVersions) == 0 {
		return 1
	}
	n := highestSinceInUse(reflect.ValueOf(c))
	for i, g := range d.fieldVersions {
		if n <= g && n > d.Since {
			return uint16(i + 2)
		}
	}
	return 1
}

// Needs returns the lowest cluster version at which a command may be proposed. It considers the kind, the header and
// the fields that are set.
func Needs(h Header, c Command) uint32 {
	d, ok := defs[c.Kind()]
	if !ok {
		return ^uint32(0)
	}
	n := max(d.Since, highestSinceInUse(reflect.ValueOf(c)), quotaSince(c))
	if h.Origin != nil {
		n = max(n, feature.ActivityLog)
	}
	if h.Operation != nil {
		n = max(n, feature.Operations, highestSinceInUse(reflect.ValueOf(h.Operation)))
	}
	if namesSubscriptionDeployment(c) {
		n = max(n, feature.SubscriptionDeployments)
	}
	if grant, ok := c.(*SnapshotGrant); ok && grant.Life > gallery.MaxAccessLife { // older nodes refuse it
		n = max(n, feature.LongSASURLs)
	}
	if put, ok := c.(*AssignmentPut); ok {
		n = max(n, rbac.BuiltInSince(string(put.Assignment.Role)))
	}
	if put, ok := c.(*ImagePut); ok {
		for _, feature := range put.Image.Features { // older nodes refuse leading zeros here
			version, _ := gallery.ParseVersion(feature.StartsAtVersion)
			n = max(n, highestSinceInUse(reflect.ValueOf(version)))
		}
	}
	return n
}
