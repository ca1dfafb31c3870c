package root

import (
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
)

func TestEveryCommandHasHelp(t *testing.T) {
	root := New("dev", io.Discard, io.Discard)
	for _, cmd := range visibleCommands(root) {
		if cmd.Short == "" || !strings.Contains(cmd.Example, "loggia ") {
			t.Errorf("%s needs a Short and an Example", cmd.CommandPath())
		}
		if cmd.Parent() == root && !root.ContainsGroup(cmd.GroupID) {
			t.Errorf("%s needs a GroupID from package cli", cmd.CommandPath())
		}
	}
}

func TestExamplesParse(t *testing.T) {
	invocation := regexp.MustCompile(`(?m)^ *loggia ((?:"[^"]*"|'[^']*'|[^|&#<>;\n])*)`)
	word := regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\$\([^)]*\)|\S)+`)
	for _, owner := range visibleCommands(New("dev", io.Discard, io.Discard)) {
		for _, match := range invocation.FindAllStringSubmatch(strings.ReplaceAll(owner.Example, "\\\n", ""), -1) {
			cmd, args, err := New("dev", io.Discard, io.Discard).Find(word.FindAllString(match[1], -1))
			if err == nil {
				err = errors.Join(cmd.ParseFlags(args), cmd.ValidateArgs(cmd.Flags().Args()), cmd.ValidateRequiredFlags())
			}
			if err == nil && cmd.HasSubCommands() && cmd.Use == cmd.Name() && cmd.Flags().NArg() > 0 {
				err = errors.New("unknown subcommand")
			}
			if err != nil {
				t.Errorf("%s: example %q: %v", owner.CommandPath(), match[1], err)
			}
		}
	}
}

func TestCommandAliases(t *testing.T) {
	for alias, want := range map[string]string{"operator gc on": "loggia operator collect on", "scrub": "loggia verify"} {
		cmd, _, err := New("dev", io.Discard, io.Discard).Find(strings.Fields(alias))
		if err != nil || cmd.CommandPath() != want {
			t.Errorf("%s runs %s (%v), want %s", alias, cmd.CommandPath(), err, want)
		}
	}
}
