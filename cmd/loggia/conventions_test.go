package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/cmd/loggia/workflow/clierr"
)

// runOffline runs a command line without a cluster, and returns its standard error and its error.
func runOffline(t *testing.T, args ...string) (string, error) {
	t.Helper()
	t.Setenv("LOGGIA_ADDRESS", "https://127.0.0.1:1")
	t.Setenv("LOGGIA_TOKEN", "unused")
	var stderr strings.Builder
	root := newRoot("dev", io.Discard, &stderr)
	root.SetArgs(args)
	err := root.ExecuteContext(t.Context())
	return stderr.String(), err
}

// TestConventions walks the command tree, so that it covers every new command.
func TestConventions(t *testing.T) {
	root := newRoot("dev", io.Discard, io.Discard)
	for path := range deletions {
		if cmd, _, _ := root.Find(strings.Fields(path)); subcommandPath(cmd) != path {
			t.Errorf("deletions lists %q, which is not a command", path)
		}
	}
	for _, cmd := range visibleCommands(root)[1:] {
		t.Run(subcommandPath(cmd), func(t *testing.T) {
			checkSynonyms(t, cmd)
			checkConfirmation(t, cmd)
			checkRequiredFlags(t, cmd)
			checkFlagHelp(t, cmd)
			checkTagFlags(t, cmd)
			checkCompletion(t, cmd)
		})
	}
}

func checkSynonyms(t *testing.T, cmd *cobra.Command) {
	if path := subcommandPath(cmd); path == "app delete" || path == "app remove" { // of a definition, and from a machine
		if len(cmd.Aliases) > 0 {
			t.Errorf("has the ambiguous aliases %q", cmd.Aliases)
		}
		return
	}
	for _, verbs := range [][]string{{"list", "ls"}, {"delete", "remove", "rm"}} {
		for _, verb := range verbs {
			if found, _, _ := cmd.Parent().Find([]string{verb}); slices.Contains(verbs, cmd.Name()) && found != cmd {
				t.Errorf("%q does not run it", verb)
			}
		}
	}
}

func checkConfirmation(t *testing.T, cmd *cobra.Command) {
	deletes := regexp.MustCompile(`^(Permanently )?([Dd]elete|[Rr]emove) `).MatchString(cmd.Short)
	if deletes && !cmd.HasSubCommands() && cmd.Flags().ShorthandLookup("y") == nil {
		t.Error("deletes without --yes; add it to deletions in confirm.go")
	}
}

func checkRequiredFlags(t *testing.T, cmd *cobra.Command) {
	var required []string
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if strings.HasSuffix(flag.Usage, requiredSuffix) {
			required = append(required, "--"+flag.Name)
		}
	})
	if len(required) == 0 {
		return
	}
	args := strings.Fields(subcommandPath(cmd))
	for _, form := range placeholders(cmd) {
		if !strings.HasPrefix(form, "[") {
			args = append(args, "x")
		}
	}
	_, err := runOffline(t, args...)
	for _, flag := range required {
		if exitCode(err) != exitUsage || !strings.Contains(err.Error(), flag+" is required") {
			t.Errorf("without %s: exit code %d, %v", flag, exitCode(err), err)
		}
	}
}

func checkFlagHelp(t *testing.T, cmd *cobra.Command) {
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if flag.Value.Type() == "duration" && regexp.MustCompile(`[a-z]0[a-z]`).MatchString(flag.DefValue) {
			t.Errorf("--%s shows its default as %s", flag.Name, flag.DefValue)
		}
	})
}

func checkTagFlags(t *testing.T, cmd *cobra.Command) {
	changes := cmd.Name() == "update" || strings.Contains(cmd.Short, "or change")
	if changes && cmd.Flag("tag") != nil && (cmd.Flag("add-tag") == nil || cmd.Flag("remove-tag") == nil) {
		t.Error("can only replace all tags; use addTagFlags")
	}
}

// checkCompletion requires a source for each argument that names something in the cluster.
func checkCompletion(t *testing.T, cmd *cobra.Command) {
	freeText := append([]string{"URL", "REASON", "RATE", "LIMIT", "N", "ACTION", "ID", "ID|URL"}, fileForms...)
	isNew := cmd.Name() == "create" || cmd.Name() == "add"
	for i, form := range placeholders(cmd) {
		bare := strings.Trim(form, "[].")
		if cmd.ValidArgsFunction != nil || slices.Contains(freeText, bare) || isNew && (i == 0 || bare == "KEY-ID") {
			continue
		}
		if (completer{}).argumentWords(cmd, form, make([]string, i)) == nil {
			t.Errorf("%s has no completion; use a placeholder from complete.go", form)
		}
	}
}

func TestCompletionOmitsShellSyntax(t *testing.T) {
	for word, want := range map[string]bool{"Image Publisher": true, "prod/@agent/": true, "alice@example.org": true,
		"$(id)": false, "`id`": false, "a\nb": false, "a\tb": false, ":4": false, "\x1b[2J": false, "": false} {
		if safeForShell(word) != want {
			t.Errorf("safeForShell(%q) = %t", word, !want)
		}
	}
}

func TestMissingOutputDirectoryIsAUsageError(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"pull g/i/latest -o", "app pull g/a/latest -o", "operator backup"} {
		for parent, want := range map[string]string{"missing": "does not exist", "file": "is not a directory"} {
			_, err := runOffline(t, append(strings.Fields(line), filepath.Join(dir, parent, "out"))...)
			if !errors.Is(err, clierr.ErrUsage) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s in %s: %v", line, parent, err)
			}
		}
	}
}

func TestOutputFileNamedLikeAFormat(t *testing.T) {
	for file, want := range map[string]bool{"json": true, "yaml": true, "./json": false, "disk.raw": false} {
		stderr, _ := runOffline(t, "pull", "not-a-version", "-o", file)
		if strings.Contains(stderr, "writes a file named") != want {
			t.Errorf("-o %s printed %q", file, stderr)
		}
	}
}
