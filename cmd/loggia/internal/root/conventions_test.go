package root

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

	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/internal/clierr"
	"loggia/internal/textinput"
)

// runOffline runs a command line without a cluster, and returns its standard error and its error.
func runOffline(t *testing.T, args ...string) (string, error) {
	t.Helper()
	t.Setenv("LOGGIA_ADDRESS", "https://127.0.0.1:1")
	t.Setenv("LOGGIA_TOKEN", "unused")
	var stderr strings.Builder
	root := New("dev", io.Discard, &stderr)
	root.SetArgs(args)
	err := root.ExecuteContext(t.Context())
	return stderr.String(), err
}

// TestConventions walks the command tree, so that it covers every new command.
func TestConventions(t *testing.T) {
	root := New("dev", io.Discard, io.Discard)
	for path := range deletions {
		if cmd, _, _ := root.Find(strings.Fields(path)); input.SubcommandPath(cmd) != path {
			t.Errorf("deletions lists %q, which is not a command", path)
		}
	}
	for _, cmd := range visibleCommands(root)[1:] {
		t.Run(input.SubcommandPath(cmd), func(t *testing.T) {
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
	if path := input.SubcommandPath(cmd); path == "app delete" || path == "app remove" { // of a definition, and from a machine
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
		if strings.HasSuffix(flag.Usage, input.RequiredSuffix) {
			required = append(required, "--"+flag.Name)
		}
	})
	if len(required) == 0 {
		return
	}
	args := strings.Fields(input.SubcommandPath(cmd))
	for _, form := range input.Placeholders(cmd) {
		if !strings.HasPrefix(form, "[") {
			args = append(args, "x")
		}
	}
	_, err := runOffline(t, args...)
	for _, flag := range required {
		if exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), flag+" is required") {
			t.Errorf("without %s: exit code %d, %v", flag, exit.Code(err), err)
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
		t.Error("can only replace all tags; use input.AddTagFlags")
	}
}

// checkCompletion requires a source for each argument that names something in the cluster.
func checkCompletion(t *testing.T, cmd *cobra.Command) {
	freeText := append([]string{"URL", "REASON", "RATE", "LIMIT", "N", "ACTION", "ID", "ID|URL"}, complete.FileForms...)
	isNew := cmd.Name() == "create" || cmd.Name() == "add"
	for i, form := range input.Placeholders(cmd) {
		bare := strings.Trim(form, "[].")
		if cmd.ValidArgsFunction != nil || slices.Contains(freeText, bare) || isNew && (i == 0 || bare == "KEY-ID") {
			continue
		}
		if complete.ArgumentWords(nil, cmd, form, make([]string, i)) == nil {
			t.Errorf("%s has no completion; use a placeholder that complete.ArgumentWords knows", form)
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

func TestEnumeratedFlagsInAnyCase(t *testing.T) {
	root := New("dev", io.Discard, io.Discard)
	for _, test := range [][3]string{
		{"image create", "architecture", "Arm64"}, {"image create", "os-type", "Windows"}, {"image create", "generation", "V1"},
		{"image create", "os-state", "Specialized"}, {"upload", "hyper-v-generation", "V1"}, {"publish", "priority", "high"},
		{"publish", "format", "qcow2"}, {"publish", "wait", "none"}, {"pull", "format", "vhd-dynamic"}, {"pull", "deltas", "never"},
		{"community report", "category", "IpTheft"}, {"cost", "by", "region"}, {"status", "versions", "all"},
	} {
		cmd, _, _ := root.Find(strings.Fields(test[0]))
		for _, typed := range []string{strings.ToLower(test[2]), strings.ToUpper(test[2])} {
			err := cmd.Flags().Set(test[1], typed)
			if got, _ := cmd.Flags().GetString(test[1]); err != nil || got != test[2] {
				t.Errorf("%s --%s %s: got %q, %v", test[0], test[1], typed, got, err)
			}
		}
	}
}

func TestSecretInPlaceOfItsPathIsNotPrinted(t *testing.T) {
	const secret = "Aa1Bb2Cc3Dd4Ee5Ff6Gg7Hh8"
	isolateUser(t)
	for _, line := range []string{
		"whoami --token-file", "pull g/i/latest -o disk.raw --verify-key", "channel set g/i/stable --require-key",
		"acl principal key add ci key1", "context add a --token-file",
	} {
		_, err := runOffline(t, append(strings.Fields(line), secret)...)
		if err == nil || strings.Contains(err.Error(), secret) || !strings.Contains(err.Error(), textinput.ErrSecretAsPath.Error()) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestArchitecturesByTheirUsualNames(t *testing.T) {
	for _, cmd := range visibleCommands(New("dev", io.Discard, io.Discard)) {
		flag := cmd.Flag("architecture")
		if flag == nil {
			continue
		}
		for typed, want := range map[string]string{"amd64": "x64", "x86_64": "x64", "AArch64": "Arm64", "riscv64": "riscv64"} {
			if err := flag.Value.Set(typed); err != nil || flag.Value.String() != want {
				t.Errorf("%s --architecture %s: got %q, %v", cmd.CommandPath(), typed, flag.Value, err)
			}
		}
	}
}

func TestFreeTextKeepsCommasAndQuotes(t *testing.T) {
	freeText := regexp.MustCompile(`^(KEY|NAME)=VALUE|as KEY=VALUE|this KEY=VALUE|this tag|=FILE`)
	for _, cmd := range visibleCommands(New("dev", io.Discard, io.Discard)) {
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			list, ok := flag.Value.(pflag.SliceValue)
			if !ok {
				return
			}
			const text = `rack=19",b=c`
			want := strings.Split(text, ",")
			if flag.Value.Type() == "stringArray" || freeText.MatchString(flag.Usage) {
				want = []string{text}
			}
			if err := flag.Value.Set(text); err != nil || !slices.Equal(list.GetSlice()[max(0, len(list.GetSlice())-len(want)):], want) {
				t.Errorf("%s --%s: got %q, %v", cmd.CommandPath(), flag.Name, list.GetSlice(), err)
			}
		})
	}
}
