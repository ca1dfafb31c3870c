package input

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/internal/clierr"
	"loggia/internal/textinput"
)

// RequiredSuffix ends the help of a flag that must be given. Package root enforces it.
const RequiredSuffix = " (required)"

// EmptyRestoresDefault, in the help of a command, makes package root accept an empty value for each of its flags.
const EmptyRestoresDefault = "An empty value restores a default."

// SubcommandPath is a command's path without "loggia".
func SubcommandPath(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// Placeholders returns the arguments of a command's usage line, such as FILE and [GALLERY/IMAGE].
func Placeholders(cmd *cobra.Command) []string {
	fields := strings.Fields(cmd.Use)[1:]
	if end := slices.IndexFunc(fields, func(f string) bool { return f == "|" || strings.HasPrefix(f, "-") }); end >= 0 {
		return fields[:end]
	}
	return fields
}

// ChangedText returns the value of a flag if the user gave it, and nil otherwise.
func ChangedText(cmd *cobra.Command, flag string) *string {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	value := cmd.Flag(flag).Value.String()
	return &value
}

// ChangedEndOfLife returns the new date if the user gave --end-of-life. The value "none" removes the date.
func ChangedEndOfLife(cmd *cobra.Command) (*time.Time, error) {
	text := ChangedText(cmd, "end-of-life")
	if text == nil {
		return nil, nil
	}
	if *text == "none" {
		return &time.Time{}, nil
	}
	end, err := ParseDate(*text)
	return &end, err
}

// ParsePastTime reads an age, a date or a time. An empty text leaves into unchanged.
func ParsePastTime(flag, text string, into *time.Time) (err error) {
	if text == "" {
		return nil
	}
	if age, err := textinput.ParseDuration(text); err == nil && age >= 0 {
		*into = time.Now().Add(-age)
		return nil
	}
	if *into, err = ParseDate(text); err != nil {
		return clierr.Usagef("--%s: %.64q: must be an age such as 7d, a date or an RFC 3339 time", flag, text)
	}
	return nil
}

// CheckChoice accepts an empty value or one of the choices, in any case.
func CheckChoice(flag, value string, choices ...string) error {
	if value == "" || slices.ContainsFunc(choices, func(c string) bool { return strings.EqualFold(c, value) }) {
		return nil
	}
	return clierr.Usagef("--%s: %.64q: must be one of %s", flag, value, strings.Join(choices, ", "))
}

// AddTagFlags is for commands that can change an existing resource. Those that only create take just --tag.
func AddTagFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArray("tag", nil, `KEY=VALUE; replaces all tags, and "" removes them`)
	f.StringArray("add-tag", nil, "KEY=VALUE; sets this tag and keeps the others")
	f.StringArray("remove-tag", nil, "KEY; removes this tag, if it is set, and keeps the others")
}

// TagEdit reads the flags of AddTagFlags.
func TagEdit(cmd *cobra.Command) (edit TagChange, _ error) {
	replace, replaceErr := ParseTags(slices.DeleteFunc(values(cmd, "tag"), func(tag string) bool { return tag == "" }))
	add, addErr := parseTagFlag("--add-tag", values(cmd, "add-tag"))
	edit.Add, edit.Remove = add, values(cmd, "remove-tag")
	if cmd.Flags().Changed("tag") {
		edit.Replace = &replace
	}
	for _, key := range slices.Concat(edit.Remove, edit.removedKeys(nil)) {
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

// InitialTags returns the tags of a new resource whose command has AddTagFlags.
func InitialTags(cmd *cobra.Command) (map[string]string, error) {
	edit, err := TagEdit(cmd)
	return edit.Apply(nil), err
}

func ParseTags(list []string) (map[string]string, error) { return parseTagFlag("--tag", list) }

func parseTagFlag(flag string, list []string) (map[string]string, error) {
	if len(list) == 0 {
		return nil, nil
	}
	m := map[string]string{}
	for _, item := range list {
		k, v, ok := strings.Cut(item, "=")
		if !ok || k == "" {
			return nil, clierr.Usagef("%s: %q: must be KEY=VALUE", flag, item)
		}
		if strings.HasPrefix(k, `"`) { // the quoting of CSV, which the console of 0.11.0 put into its commands
			return nil, clierr.Usagef("%s: %q: a key must not start with a quote; write KEY=VALUE as it is, with its commas", flag, item)
		}
		m[k] = v
	}
	return m, nil
}

// Labels reads a flag of KEY=VALUE pairs that select or describe hosts.
func Labels(cmd *cobra.Command, flag string) (map[string]string, error) {
	list := splitPairs(values(cmd, flag), nextLabel)
	labels, err := parseTagFlag("--"+flag, list)
	if err == nil && len(labels) < len(list) {
		err = clierr.Usagef("--%s %q: a host has one value for each key", flag, strings.Join(list, ","))
	}
	return labels, err
}
