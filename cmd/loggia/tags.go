package main

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/tagedit"
)

// addTagFlags is for commands that can change an existing resource. Those that only create take just --tag.
func addTagFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSlice("tag", nil, `KEY=VALUE; replaces all tags, and "" removes them`)
	f.StringSlice("add-tag", nil, "KEY=VALUE; sets this tag and keeps the others")
	f.StringSlice("remove-tag", nil, "KEY; removes this tag, if it is set, and keeps the others")
}

// tagEdit reads the flags of addTagFlags.
func tagEdit(cmd *cobra.Command) (edit tagedit.Edit, _ error) {
	values := func(flag string) []string {
		list, _ := cmd.Flags().GetStringSlice(flag) // defined by addTagFlags
		return list
	}
	replace, replaceErr := tags(values("tag"))
	add, addErr := parseTags("--add-tag", values("add-tag"))
	if edit.Add, edit.Remove = add, values("remove-tag"); cmd.Flags().Changed("tag") {
		edit.Replace = &replace
	}
	for _, key := range edit.Remove {
		if key == "" || strings.Contains(key, "=") {
			return edit, clierr.Usagef("--remove-tag: %q: must be a key without a value", key)
		}
		for added := range add {
			if strings.EqualFold(key, added) {
				return edit, clierr.Usagef("the tag %q is in both --add-tag and --remove-tag; --add-tag alone replaces its value", key)
			}
		}
	}
	return edit, cmp.Or(replaceErr, addErr)
}

// initialTags returns the tags of a new resource whose command has addTagFlags.
func initialTags(cmd *cobra.Command) (map[string]string, error) {
	edit, err := tagEdit(cmd)
	return edit.Apply(nil), err
}

func tags(list []string) (map[string]string, error) { return parseTags("--tag", list) }

func parseTags(flag string, list []string) (map[string]string, error) {
	if len(list) == 0 {
		return nil, nil
	}
	m := map[string]string{}
	for _, item := range list {
		k, v, ok := strings.Cut(item, "=")
		if !ok || k == "" {
			return nil, clierr.Usagef("%s: %q: must be KEY=VALUE", flag, item)
		}
		m[k] = v
	}
	return m, nil
}

// tagLines returns KEY=VALUE for each tag, sorted by key.
func tagLines(tags map[string]string) (lines []string) {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		lines = append(lines, key+"="+tags[key])
	}
	return lines
}
