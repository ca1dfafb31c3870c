package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/cmd/loggia/workflow/clierr"
)

// requiredSuffix ends the help of a flag that must be given. checkRequired enforces it.
const requiredSuffix = " (required)"

// synonyms are interchangeable verbs, unless two sibling commands use them for different things.
var synonyms = [][]string{{"list", "ls"}, {"delete", "remove", "rm"}}

// applyConventions gives each command below cmd what all commands share. TestConventions checks the result.
func (c *cli) applyConventions(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		addSynonyms(sub)
		sub.Flags().VisitAll(markRequired)
		acceptAnyCase(sub)
		c.addConfirmation(sub)
		c.applyConventions(sub)
	}
}

// subcommandPath is a command's path without "loggia".
func subcommandPath(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// placeholders returns the arguments of a command's usage line, such as FILE and [GALLERY/IMAGE].
func placeholders(cmd *cobra.Command) []string {
	fields := strings.Fields(cmd.Use)[1:]
	if end := slices.IndexFunc(fields, func(f string) bool { return f == "|" || strings.HasPrefix(f, "-") }); end >= 0 {
		return fields[:end]
	}
	return fields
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
	if flag.Annotations[cobra.BashCompOneRequiredFlag] != nil && !strings.HasSuffix(flag.Usage, requiredSuffix) {
		flag.Usage += requiredSuffix
	}
}

// checkRequired reports all missing flags as one usage error. A default from the environment counts as given.
func checkRequired(cmd *cobra.Command) error {
	var missing []string
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		help, required := strings.CutSuffix(flag.Usage, requiredSuffix)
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
func (c *cli) checkOutputFile(cmd *cobra.Command) error {
	flag := cmd.LocalNonPersistentFlags().Lookup("output")
	if flag == nil || !flag.Changed {
		return nil
	}
	file := flag.Value.String()
	if file != "" && slices.Contains(formats, file) {
		fmt.Fprintf(c.err, "warning: this writes a file named %q, because -o of %s is the output file and not a format; "+
			"use -o ./%s to avoid this warning\n", file, cmd.CommandPath(), file)
	}
	return checkParentDirectory(file)
}

// checkParentDirectory refuses the path of a new file whose directory does not exist.
func checkParentDirectory(file string) error {
	dir := filepath.Dir(file)
	switch info, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return clierr.Usagef("cannot write %s: the directory %s does not exist; create it first", file, dir)
	case errors.Is(err, syscall.ENOTDIR), err == nil && !info.IsDir():
		return clierr.Usagef("cannot write %s: %s is not a directory", file, dir)
	}
	return nil
}
