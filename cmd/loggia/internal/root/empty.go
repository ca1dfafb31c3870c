package root

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/cmd/loggia/internal/input"
	"loggia/internal/clierr"
	"loggia/internal/textinput"
)

// checkEmptyFlags refuses each empty value that the help does not define, because it usually comes from an unset shell
// variable. Numbers, durations and booleans have no empty value, and have already failed to parse.
func checkEmptyFlags(cmd *cobra.Command) error {
	var refusals []string
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		switch given, empty := countValues(flag); {
		case empty == 0:
		case empty < given:
			refusals = append(refusals, fmt.Sprintf("--%s has an empty item; check for an unset variable, or remove the item", flag.Name))
		case !definesEmpty(cmd, flag):
			refusals = append(refusals, fmt.Sprintf("--%s is empty; check for an unset variable, or omit the flag", flag.Name))
		}
	})
	if len(refusals) > 0 {
		return clierr.Usagef("%s", strings.Join(refusals, "\n"))
	}
	return nil
}

// countValues returns how many values the user gave a flag, and how many of them are empty or only white space.
func countValues(flag *pflag.Flag) (given, empty int) {
	if !flag.Changed {
		return 0, 0
	}
	values := []string{flag.Value.String()}
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		values = list.GetSlice()
	}
	for _, value := range values {
		if textinput.Trim(value) == "" {
			empty++
		}
	}
	if list, ok := flag.Value.(*listFlag); ok {
		return len(values) + list.dropped, empty + list.dropped
	}
	return len(values), empty
}

// definesEmpty reports whether the help gives an empty value a meaning. The help of a flag does so by showing "", and
// that of a command, for all its own flags, with input.EmptyRestoresDefault.
func definesEmpty(cmd *cobra.Command, flag *pflag.Flag) bool {
	return strings.Contains(flag.Usage, `""`) || !isGlobal(cmd, flag) && strings.Contains(cmd.Long, input.EmptyRestoresDefault)
}

// isGlobal tells a global flag from a command's own flag of the same name, such as the --token of loggia init.
func isGlobal(cmd *cobra.Command, flag *pflag.Flag) bool {
	return cmd.Root().PersistentFlags().Lookup(flag.Name) == flag
}

// listFlag is a comma-separated list that counts the empty values, which pflag drops without a trace.
type listFlag struct {
	pflag.Value
	pflag.SliceValue
	dropped int
}

func (f *listFlag) Set(text string) error {
	if text == "" {
		f.dropped++
	}
	if f.Value.Set(text) == nil {
		return nil
	}
	// pflag reads CSV, in which a quote inside an item is an error. Here it is text.
	return f.Value.Set(`"` + strings.NewReplacer(`"`, `""`, ",", `","`).Replace(text) + `"`)
}

// countDroppedValues makes a comma-separated list a listFlag.
func countDroppedValues(flag *pflag.Flag) {
	list, ok := flag.Value.(pflag.SliceValue)
	if _, done := flag.Value.(*listFlag); !ok || done || flag.Value.Type() != "stringSlice" {
		return
	}
	flag.Value = &listFlag{Value: flag.Value, SliceValue: list}
	if flag.DefValue == "[]" {
		flag.DefValue = "" // pflag leaves this default out of the help
	}
}
