package schema

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"loggia/api/azure/fault"
)

// CheckCreate reports the required members that a new resource lacks, and fills in the defaults of its api-version.
func CheckCreate(k Kind, v Version, t Tree) error {
	if location, _ := t["location"].(string); location == "" {
		return fault.At(fault.LocationRequired, "location", "The location property is required for this definition.")
	}
	d := &decoder{}
	if t["properties"] == nil {
		t["properties"] = Tree{}
	}
	dropCleared(kinds[k], t)
	complete(d, kinds[k], t, string(k))
	p, _ := t["properties"].(Tree)
	switch k {
	case Image:
		secured(v, p)
	case ImageVersion:
		oneSource(d, t)
		oneStorage(d, p, k)
	case ApplicationVersion:
		oneStorage(d, p, k)
	}
	if f := fault.Join(d.faults...); f != nil {
		return f
	}
	return nil
}

// dropCleared removes the empty strings that Decode left for an update.
func dropCleared(fields []field, t Tree) {
	for i := range fields {
		f := &fields[i]
		switch v := t[f.name].(type) {
		case string:
			if v == "" && f.clearable() {
				delete(t, f.name)
			}
		case map[string]any:
			dropCleared(f.of, v)
		case []any:
			for _, x := range v {
				element, _ := x.(map[string]any)
				dropCleared(f.of, element)
			}
		}
	}
}

func complete(d *decoder, fields []field, t Tree, at string) {
	for i := range fields {
		f := &fields[i]
		v := t[f.name]
		where := at + "." + f.name
		switch {
		case v == nil && f.required:
			d.bad(fault.InvalidParameter, where, "The property is required.")
		case v == nil && f.def != nil:
			t[f.name] = f.def
		case f.shape == object && v != nil:
			if o, ok := v.(map[string]any); ok {
				complete(d, f.of, o, where)
			}
		}
	}
}

// securityDefaults is the api-version from which an image defaults to generation 2 with support for trusted launch.
const securityDefaults Version = "2025-03-03"

// secured fills in the default generation and security type of a new definition.
func secured(v Version, p Tree) {
	if p["hyperVGeneration"] == nil {
		p["hyperVGeneration"] = "V1"
		if v.Knows(securityDefaults) {
			p["hyperVGeneration"] = "V2"
		}
	}
	features, _ := p["features"].([]any)
	for _, x := range features {
		if f, _ := x.(map[string]any); strings.EqualFold(fmt.Sprint(f["name"]), "SecurityType") {
			return
		}
	}
	if v.Knows(securityDefaults) && p["hyperVGeneration"] == "V2" { // generation 1 has no trusted launch
		p["features"] = append(features, Tree{"name": "SecurityType", "value": "TrustedLaunchSupported"})
	}
}

// oneStorage refuses a profile that has both a storage account type and a storage strategy.
func oneStorage(d *decoder, p Tree, k Kind) {
	profile, _ := p["publishingProfile"].(Tree)
	if profile["storageAccountType"] != nil && profile["storageAccountStrategy"] != nil {
		d.bad(fault.InvalidParameter, string(k)+".properties.publishingProfile.storageAccountStrategy",
			"Specify either storageAccountType or storageAccountStrategy, not both.")
	}
}

// oneSource requires a new version to have either one source for all disks or one for each disk.
func oneSource(d *decoder, t Tree) {
	const at = "galleryImageVersion.properties.storageProfile"
	p, _ := t["properties"].(Tree)
	s, _ := p["storageProfile"].(Tree)
	if s == nil {
		d.bad(fault.InvalidParameter, at, "The property is required.")
		return
	}

	whole, _ := s["source"].(Tree)
	os, _ := s["osDiskImage"].(Tree)
	given := 0
	for range whole {
		given++
	}

	disks := 0
	if sourced(os) {
		disks++
	}
	data, _ := s["dataDiskImages"].([]any)
	for _, x := range data {
		if o, _ := x.(map[string]any); sourced(o) {
			disks++
		}
	}

	switch {
	case given > 1:
		d.bad(fault.InvalidParameter, at+".source", "Specify exactly one source, not %d.", given)
	case given == 1 && disks > 0:
		d.bad(fault.InvalidParameter, at, "Specify either a source for the version or sources for its disks, not both.")
	case given == 0 && !sourced(os):
		d.bad(fault.InvalidParameter, at, "Specify a source for the version or for its OS disk.")
	}
}

func sourced(disk Tree) bool {
	s, _ := disk["source"].(Tree)
	return len(s) > 0
}

// CheckUpdate reports the immutable members that differ between the stored and the updated resource.
func CheckUpdate(k Kind, old, merged Tree) error {
	c := &comparison{updatable: k == Image && allows(old, merged)}
	c.members(kinds[k], old, merged, string(k))
	if f := fault.Join(c.faults...); f != nil {
		return f
	}
	return nil
}

// allows reports whether an image definition permits changes of its features.
func allows(trees ...Tree) bool {
	for _, t := range trees {
		p, _ := t["properties"].(Tree)
		if on, _ := p["allowUpdateImage"].(bool); on {
			return true
		}
	}
	return false
}

type comparison struct {
	decoder
	updatable bool
}

func (c *comparison) members(fields []field, old, now Tree, at string) {
	for i := range fields {
		f := &fields[i]
		where := at + "." + f.name
		switch {
		case f.mode == readOnly:
		case f.name == "features" && c.updatable:
		case f.shape == object:
			o, _ := old[f.name].(map[string]any)
			n, _ := now[f.name].(map[string]any)
			c.members(f.of, o, n, where)
		case f.shape == list && f.key != "" && f.mode != immutable:
			c.elements(f, old[f.name], now[f.name], where)
		case f.mode == immutable && !equal(f, old[f.name], now[f.name]):
			if f.name == "location" {
				c.bad(fault.InvalidLocation, "location",
					"The resource already exists in location '%v'. "+
						"A resource with the same name cannot be created in location '%v'.", old[f.name], now[f.name])
				continue
			}
			c.bad(fault.PropertyChangeNotAllowed, where,
				"Changing property '%s' is not allowed.", strings.TrimPrefix(where, at[:strings.IndexByte(at+".", '.')]+"."))
		}
	}
}

// elements compares the immutable members of the list elements that remain. Disks cannot be added or removed.
func (c *comparison) elements(f *field, old, now any, at string) {
	was, _ := old.([]any)
	is, _ := now.([]any)
	if f.name == "dataDiskImages" && len(was) != len(is) {
		c.bad(fault.PropertyChangeNotAllowed, at,
			"Changing property 'storageProfile.dataDiskImages' is not allowed: disks cannot be added or removed.")
		return
	}
	for i, x := range is {
		e, _ := x.(map[string]any)
		if before, ok := find(f, was, e).(map[string]any); ok {
			c.members(f.of, before, e, fmt.Sprintf("%s[%d]", at, i))
		} else if f.name == "dataDiskImages" {
			c.bad(fault.PropertyChangeNotAllowed, fmt.Sprintf("%s[%d]", at, i),
				"Changing property 'storageProfile.dataDiskImages' is not allowed: disks cannot be added or removed.")
		}
	}
}

func equal(f *field, a, b any) bool {
	if a == nil {
		a = f.def
	}
	if b == nil {
		b = f.def
	}
	if a == nil || b == nil {
		return a == b || a == "" || b == "" || isEmpty(a) && isEmpty(b)
	}
	switch f.shape {
	case date:
		x, _ := time.Parse(time.RFC3339Nano, fmt.Sprint(a))
		y, _ := time.Parse(time.RFC3339Nano, fmt.Sprint(b))
		return x.Equal(y)
	case number, large:
		return fmt.Sprint(a) == fmt.Sprint(b)
	case text:
		if f.name == "location" {
			return normal(a) == normal(b)
		}
		// Ids are case-insensitive. The query of a URL is ignored, because it is a signature that clients renew.
		return strings.EqualFold(unsigned(f.name, a), unsigned(f.name, b))
	}
	return reflect.DeepEqual(a, b)
}

func normal(v any) string { return strings.ToLower(strings.ReplaceAll(fmt.Sprint(v), " ", "")) }

func unsigned(name string, v any) string {
	s := fmt.Sprint(v)
	if name == "mediaLink" || name == "defaultConfigurationLink" {
		s, _, _ = strings.Cut(s, "?")
	}
	return s
}

func isEmpty(v any) bool {
	switch x := v.(type) {
	case nil:
		return true
	case map[string]any:
		return len(x) == 0
	case []any:
		return len(x) == 0
	}
	return false
}
