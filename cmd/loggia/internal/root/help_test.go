package root

import (
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"loggia/cmd/loggia/internal/output"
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
	for alias, want := range map[string]string{"operator collect on": "loggia operator gc on", "scrub": "loggia verify"} {
		cmd, _, err := New("dev", io.Discard, io.Discard).Find(strings.Fields(alias))
		if err != nil || cmd.CommandPath() != want {
			t.Errorf("%s runs %s (%v), want %s", alias, cmd.CommandPath(), err, want)
		}
	}
}

func TestRootHelpListsTheDailyCommands(t *testing.T) {
	listed := func(line string) (names []string) {
		for _, match := range regexp.MustCompile(`(?m)^  ([a-z-]+) +[A-Z]`).FindAllStringSubmatch(expectRun(t, line, 0, ""), -1) {
			names = append(names, match[1])
		}
		return names
	}
	for _, line := range []string{"--help", "help"} {
		if got := listed(line); len(got) != len(dailyCommands)+1 { // and help itself
			t.Errorf("loggia %s lists %v, want %v", line, got, dailyCommands)
		}
		expectRun(t, line, 0, "loggia help all")
	}
	all := listed("help all")
	for _, cmd := range New("dev", io.Discard, io.Discard).Commands() {
		if slices.Contains(all, cmd.Name()) == cmd.Hidden {
			t.Errorf("%s is hidden: %t, and loggia help all lists %v", cmd.Name(), cmd.Hidden, all)
		}
	}
	expectRun(t, "help store", 0, "drain")
	expectRun(t, "__complete reten", 0, "retention")
}

func TestHelpFitsTheTerminal(t *testing.T) {
	// words omits what the wrapping may add or move: line continuations and the comments of examples.
	layout := regexp.MustCompile(`(?m)\\$| # .*`)
	words := func(help string) []string { return strings.Fields(layout.ReplaceAllString(help, "")) }
	unbreakable := regexp.MustCompile(`^ *(?:"[^"]*"|'[^']*'|\S)+(?: \\)?$`)
	var help strings.Builder
	for _, cmd := range visibleCommands(New("dev", &help, io.Discard)) {
		help.Reset()
		cmd.HelpFunc()(cmd, nil)
		for _, width := range []int{60, 80, 100} {
			fitted := output.FitHelp(help.String(), width)
			if got := words(fitted); len(got) == 0 || !slices.Equal(got, words(help.String())) {
				t.Errorf("%s has other words at %d columns:\n%s", cmd.CommandPath(), width, fitted)
			}
			for line := range strings.SplitSeq(fitted, "\n") {
				if utf8.RuneCountInString(line) > width && !unbreakable.MatchString(line) {
					t.Errorf("%s exceeds %d columns: %s", cmd.CommandPath(), width, line)
				}
			}
		}
	}
}
