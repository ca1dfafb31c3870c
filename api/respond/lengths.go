package respond

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"loggia/gallery"
)

// maxListLength limits each list and map of a request body that has no lower limit.
const maxListLength = 1024

// ListLimits holds the greatest lengths of lists and maps, by their JSON names.
type ListLimits map[string]int

// nativeLimits are those of the bodies on /v1.
var nativeLimits = ListLimits{
	"addresses":           gallery.MaxHostAddresses,
	"defaultRegions":      gallery.MaxTargetRegions,
	"disallowedDiskTypes": gallery.MaxDisallowedTypes,
	"disks":               gallery.MaxVersionDisks,
	"egress":              gallery.MaxPrices,
	"features":            gallery.MaxImageFeatures,
	"images":              gallery.MaxFeedImages,
	"imports":             gallery.MaxVersionDisks,
	"labels":              gallery.MaxHostLabels,
	"regions":             gallery.MaxTargetRegions,
	"scope":               gallery.MaxHostScopes,
	"storage":             gallery.MaxPrices,
	"tags":                gallery.MaxTags,
	"targetRegions":       gallery.MaxTargetRegions,
	"waves":               gallery.MaxWaves,
}

// Check refuses a decoded body that has a list or a map beyond its limit, at any depth. It runs before anything looks
// at their content, so a refusal costs no more than decoding the body.
func (limits ListLimits) Check(body any) error { return limits.check("body", reflect.ValueOf(body)) }

func (limits ListLimits) check(name string, v reflect.Value) error {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return limits.check(name, v.Elem())
	case reflect.Struct:
		for field, value := range v.Fields() {
			if !field.IsExported() && !field.Anonymous {
				continue
			}
			if err := limits.check(jsonName(field), value); err != nil {
				return err
			}
		}
	case reflect.Slice, reflect.Map:
		if v.Type().Elem().Kind() == reflect.Uint8 { // a string in JSON
			return nil
		}
		if limit := cmp.Or(limits[name], maxListLength); v.Len() > limit {
			return &gallery.Error{Kind: gallery.ErrInvalid, Field: name, Message: fmt.Sprintf("at most %d entries, got %d", limit, v.Len())}
		}
		for _, element := range v.Seq2() {
			if err := limits.check(name, element); err != nil {
				return err
			}
		}
	}
	return nil
}

func jsonName(field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return cmp.Or(name, strings.ToLower(field.Name))
}
