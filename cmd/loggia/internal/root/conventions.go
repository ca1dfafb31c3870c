package root

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/clierr"
	"loggia/internal/textinput"
)

// synonyms are interchangeable verbs, unless two sibling commands use them for different things.
var synonyms = [][]string{{"list", "ls"}, {"delete", "remove", "rm"}}

// applyConventions gives each command below cmd what all commands share. TestConventions checks the result.
func applyConventions(ui *output.Printer, cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		addSynonyms(sub)
		sub.Flags().VisitAll(markRequired)
		acceptAnyCase(sub)
		addDryRun(ui, sub)
		addConfirmation(ui, sub)
		applyConventions(ui, sub)
	}
}

func addSynonyms(cmd *cobra.Command) {
	for _, verbs := range synonyms {
		answers := func(sibling *cobra.Command) bool {
			return slices.Contains(verbs, sibling.Name()) || slices.ContainsFunc(verbs, sibling.HasAlias)
		}
		other := func(sibling *cobra.Command) bool { return sibling != cmd && answers(sibling) }
		if !answers(cmd) {
			continue
		}
		if slices.ContainsFunc(cmd.Parent().Commands(), other) {
			cmd.SuggestFor = append(cmd.SuggestFor, verbs...)
			continue
		}
		for _, verb := range verbs {
			if verb != cmd.Name() && !cmd.HasAlias(verb) {
				cmd.Aliases = append(cmd.Aliases, verb)
			}
		}
	}
}

// markRequired makes the help of a flag agree with MarkFlagRequired.
func markRequired(flag *pflag.Flag) {
	if flag.Annotations[cobra.BashCompOneRequiredFlag] != nil && !strings.HasSuffix(flag.Usage, input.RequiredSuffix) {
		flag.Usage += input.RequiredSuffix
	}
}

// checkRequired reports all missing flags as one usage error. A default from the environment counts as given.
func checkRequired(cmd *cobra.Command) error {
	var missing []string
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		help, required := strings.CutSuffix(flag.Usage, input.RequiredSuffix)
		if required && !flag.Changed && (flag.DefValue == "" || flag.DefValue == "[]") {
			missing = append(missing, fmt.Sprintf("--%s is required: %s", flag.Name, help))
		}
	})
	if len(missing) > 0 {
		return clierr.Usagef("%s\nUsage: %s", strings.Join(missing, "\n"), cmd.UseLine())
	}
	if err := errors.Join(cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups()); err != nil {
		return clierr.Usage(err)
	}
	return nil
}

// checkOutputFile applies to the commands whose --output names a file instead of a format.
func checkOutputFile(ui *output.Printer, cmd *cobra.Command) error {
	flag := cmd.LocalNonPersistentFlags().Lookup("output")
	if flag == nil || !flag.Changed {
		return nil
	}
	file := flag.Value.String()
	if file != "" && slices.Contains(output.Formats, file) {
		fmt.Fprintf(ui.Err, "warning: this writes a file named %q, because -o of %s is the output file and not a format; "+
			"use -o ./%s to avoid this warning\n", file, cmd.CommandPath(), file)
	}
	return input.CheckParentDirectory(file)
}

// warnOfDash warns if a flag that names a new file or directory is "-", which is not standard output there.
func warnOfDash(ui *output.Printer, cmd *cobra.Command) {
	names := []string{"cache", "data", "dir", "profile", "socket", "state-dir", "store-path"}
	if cmd.Name() == "init" {
		names = append(names, "config")
	}
	for _, name := range names {
		if flag := cmd.Flags().Lookup(name); flag != nil && flag.Value.String() == "-" {
			ui.Warn(fmt.Sprintf(`--%s - names a file or directory, not standard output; use ./- to avoid this warning`, name))
		}
	}
}

// checkFormat rejects an unknown --output before the command runs. If a command defines its own --output, that flag
// names a file and the format comes from the environment.
func checkFormat(ui *output.Printer, cmd *cobra.Command) error {
	if f := cmd.LocalNonPersistentFlags().Lookup("output"); f != nil {
		ui.Format = param.Getenv("LOGGIA_OUTPUT", "table")
	}
	ui.Format = strings.ToLower(ui.Format)
	if ui.Format == "csv" && cmd.Annotations[output.CSVAnnotation] != "" {
		return nil
	}
	if !slices.Contains(output.Formats, ui.Format) {
		return clierr.Usagef("--output: %q: must be table, json or yaml", ui.Format)
	}
	return nil
}

// visitFlags calls visit for the flags of a command and of all its subcommands.
func visitFlags(cmd *cobra.Command, visit func(*pflag.Flag)) {
	cmd.Flags().VisitAll(visit)
	for _, sub := range cmd.Commands() {
		visitFlags(sub, visit)
	}
}

// acceptDays makes a duration flag accept the same units as the configuration file.
func acceptDays(flag *pflag.Flag) {
	if flag.Value.Type() != "duration" {
		return
	}
	flag.Value = durationFlag{flag.Value}
	flag.DefValue = flag.Value.String()
	if flag.DefValue == time.Duration(0).String() {
		flag.DefValue = "0" // pflag leaves this default out of the help
	}
}

type durationFlag struct{ pflag.Value }

func (f durationFlag) Set(text string) error {
	d, err := textinput.ParseDuration(text)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

func (f durationFlag) String() string {
	d, _ := time.ParseDuration(f.Value.String()) // written by time.Duration.String
	return textinput.FormatDuration(d)
}

// acceptYesAndNo makes a boolean flag accept the same words as the configuration file.
func acceptYesAndNo(flag *pflag.Flag) {
	if flag.Value.Type() == "bool" {
		flag.Value = boolFlag{flag.Value}
	}
}

type boolFlag struct{ pflag.Value }

// IsBoolFlag makes pflag leave the default false out of the help.
func (boolFlag) IsBoolFlag() bool { return true }

func (f boolFlag) Set(text string) error {
	value, err := textinput.ParseBool(text)
	if err != nil {
		return err
	}
	return f.Value.Set(strconv.FormatBool(value))
}

// acceptAnyCase makes the enumerated flags of a command accept their values in any case.
func acceptAnyCase(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if choices := complete.FlagChoices(cmd, flag.Name); choices != nil && flag.Value.Type() == "string" {
			flag.Value = &choiceFlag{flag.Value, choices}
		}
	})
}

type choiceFlag struct {
	pflag.Value
	choices []string
}

func (f *choiceFlag) Set(text string) error { return f.Value.Set(param.Choice(text, f.choices...)) }
