package agentcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"loggia/agent"
	"loggia/internal/clierr"
	"loggia/internal/strictyaml"
)

// configOfFlags returns the part of the agent's file that the flags of join describe.
func configOfFlags(follow []string, driverName string, settings []string) (c config, _ error) {
	var entry imageConfig
	drivers := fieldsOf(&entry.driverSections)
	chosen, ok := drivers[strings.ToLower(driverName)]
	if !ok {
		return c, fmt.Errorf("--driver %.80q: must be one of %s", driverName, driverNames())
	}
	chosen.Set(reflect.New(chosen.Type().Elem()))

	fields := fieldsOf(&entry, &c, chosen.Interface())
	for _, key := range slices.AppendSeq([]string{"addresses", "ca", "token", "images", "follow"}, maps.Keys(drivers)) {
		delete(fields, key)
	}

	seen := map[string]bool{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		name, item, _ := strings.Cut(key, ".")
		if !fields[name].IsValid() || value == "" || seen[key] {
			return c, fmt.Errorf("--set %.80q: must be KEY=VALUE, with each key only once; the keys are %s", key,
				strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
		}
		seen[key] = true
		if err := setField(fields[name], item, value); err != nil {
			return c, fmt.Errorf("--set %.80q: %w", key, withoutLocation(err))
		}
	}

	for _, entry.Follow = range follow {
		if _, _, _, err := parseFollow(entry.Follow); err != nil {
			return c, fmt.Errorf("--follow %.200q: %v", entry.Follow, err)
		}
		c.Images = append(c.Images, entry)
	}
	return c, nil
}

// fieldsOf returns the fields behind pointers to structs, by their YAML keys. The last struct that has a key wins.
func fieldsOf(structs ...any) map[string]reflect.Value {
	fields := map[string]reflect.Value{}
	for _, s := range structs {
		for key, field := range strictyaml.Fields(reflect.TypeOf(s).Elem()) {
			fields[key] = reflect.ValueOf(s).Elem().FieldByIndex(field.Index)
		}
	}
	return fields
}

// setField takes text literally. Only numbers, durations and lists in brackets are read as YAML.
func setField(field reflect.Value, item, value string) (err error) {
	if (field.Kind() == reflect.Map) != (item != "") {
		return errors.New("maps, and no other keys, are set as KEY.NAME=VALUE")
	}
	switch target := field.Addr().Interface().(type) {
	case *string:
		*target = value
	case **string:
		*target = &value
	case *map[string]string:
		if *target == nil {
			*target = map[string]string{}
		}
		(*target)[item] = value
	default:
		if list, ok := target.(*[]string); ok && value[0] != '[' {
			*list = []string{value}
		} else if _, err = strictyaml.Decode("", []byte(value), target); err == nil && (field.IsZero() || ok && len(*list) == 0) {
			err = errors.New("must not be 0 or empty; omit it for the default")
		}
	}
	return err
}

// withoutLocation drops the line number of a text that the user has never seen.
func withoutLocation(err error) error {
	if e, ok := errors.AsType[*strictyaml.Error](err); ok {
		return &strictyaml.Error{Path: e.Path[strings.LastIndex(e.Path, ".")+1:], Message: e.Message}
	}
	return err
}

// check validates the future file as the agent will, and tries its platform.
func (j *joiner) check(ctx context.Context, c config) error {
	text, err := strictyaml.Encode(c)
	if err != nil {
		return err
	}
	o, err := parse(j.path, text, j.env.Version, j.log, nil)
	if err != nil {
		return clierr.Usagef("%w; see --set in loggia agent join --help", withoutLocation(err))
	}
	for _, image := range o.Images {
		if !slices.ContainsFunc(j.token.Scope, func(scope string) bool {
			g, i, _ := strings.Cut(scope, "/")
			return strings.EqualFold(g, image.Gallery) && (i == "" || image.Image == "*" || strings.EqualFold(i, image.Image))
		}) {
			return clierr.Usagef("--follow %s: must be within the token's scope, %s", image.Follow(), strings.Join(j.token.Scope, ", "))
		}
		if err := os.MkdirAll(filepath.Dir(j.path), 0o755); err != nil {
			return clierr.Usagef("--config: %w; run as root, or choose another file", err)
		}
		if err := agent.CheckPlatform(ctx, o.State, image); err != nil {
			return fmt.Errorf("not joined, since the driver %s does not work on this machine: %w", image.DriverName, err)
		}
	}
	return nil
}

// disagreement names the flags that a file contradicts, or returns "". The file may have further keys and entries.
func disagreement(have, wanted config) string {
	for _, entry := range wanted.Images {
		if !slices.ContainsFunc(have.Images, func(c imageConfig) bool { return includes(strictyaml.Plain(c), strictyaml.Plain(entry)) }) {
			return "--follow " + entry.Follow + ", or its --driver or --set"
		}
	}
	wanted.Images = nil
	if !includes(strictyaml.Plain(have), strictyaml.Plain(wanted)) {
		return "--set"
	}
	return ""
}

// includes compares results of strictyaml.Plain, ignoring the keys that only have has.
func includes(have, wanted any) bool {
	haveKeys, isMap := have.(map[string]any)
	wantedKeys, _ := wanted.(map[string]any)
	for key, value := range wantedKeys {
		if !includes(haveKeys[key], value) {
			return false
		}
	}
	return isMap || reflect.DeepEqual(have, wanted)
}
