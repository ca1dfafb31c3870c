package input

import (
	"cmp"
	"encoding/csv"
	"maps"
	"slices"
	"strings"

	"loggia/cmd/loggia/workflow/conditional"
)

// TagChange is a change of tags. The zero value changes nothing. Keys match in any case, as in ARM.
type TagChange struct {
	Replace *map[string]string // if set, applied first
	Remove  []string           // see removedKeys
	Add     map[string]string
}

// Apply returns the edited copy of a set of tags. It is never nil, because JSON null means "unchanged".
func (e TagChange) Apply(current map[string]string) map[string]string {
	if e.Replace != nil {
		current = *e.Replace
	}
	out := map[string]string{}
	dropped := slices.AppendSeq(e.removedKeys(current), maps.Keys(e.Add))
	for key, value := range current {
		if !slices.ContainsFunc(dropped, func(other string) bool { return strings.EqualFold(key, other) }) {
			out[key] = value
		}
	}
	maps.Copy(out, e.Add)
	return out
}

// removedKeys returns the keys that Remove names. Each value is one key if current has that key, and otherwise a list.
func (e TagChange) removedKeys(current map[string]string) (keys []string) {
	for _, value := range e.Remove {
		isKey := slices.ContainsFunc(slices.Collect(maps.Keys(current)), func(key string) bool { return strings.EqualFold(key, value) })
		list, err := csv.NewReader(strings.NewReader(value)).Read()
		if isKey || err != nil {
			list = []string{value}
		}
		keys = append(keys, list...)
	}
	return keys
}

// Write calls write with the new tags, or with nil if they stay. If those depend on the current tags, it makes the write
// conditional on the etag from read, and starts over when another writer came between. The user's ifMatch is never retried.
func (e TagChange) Write(ifMatch string, read func() (tags map[string]string, etag string, err error),
	write func(tags *map[string]string, ifMatch string) error) error {
	switch {
	case e.Replace != nil:
		return write(new(e.Apply(nil)), ifMatch)
	case len(e.Add)+len(e.Remove) == 0:
		return write(nil, ifMatch)
	}
	update := func(condition string) error {
		current, etag, err := read()
		if err != nil {
			return err
		}
		return write(new(e.Apply(current)), cmp.Or(condition, etag))
	}
	if ifMatch != "" && ifMatch != "*" {
		return update(ifMatch)
	}
	return conditional.Retry(func() error { return update("") })
}
