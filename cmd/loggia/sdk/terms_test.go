package sdk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/remedy"
)

// moduleDir is set before TestMain leaves the package's directory.
var moduleDir, _ = filepath.Abs("../../..")

// otherFlags are in messages that a program never gets, or belong to other programs.
var otherFlags = map[string]string{
	"--account": "import only", "--exec": "pull --follow only", "--exec-timeout": "pull --follow only",
	"--key": "cosign, and encryption-set only", "--scope": "commands that take a scope only", "--fresh": "after a signal to the CLI only",
	"--bundle": "cosign", "--new-bundle-format": "cosign", "--long": "zstd", "--restore-image": "ntfsclone",
	"--export": "gpg", "--export-format": "rbd", "--vfs-cache-mode": "rclone", "--relocate": "sfdisk",
}

// commandOnly are the files whose messages name flags in plain text.
var commandOnly = map[string]string{
	"agent/follow/follow.go":                   "pull --follow",
	"cmd/loggia/workflow/contexts/contexts.go": "context add",
	"gallery/imagedefaults.go":                 "a node's refusal, which Publish anticipates",
}

// literals returns the text of the string expressions in a package and in all that it imports from this module.
func literals(t *testing.T, dir string, seen map[string]bool) (texts []string) {
	if seen[dir] {
		return nil
	}
	seen[dir] = true
	files, _ := filepath.Glob(filepath.Join(moduleDir, dir, "*.go"))
	for _, name := range files {
		base := filepath.Base(name)
		if strings.HasSuffix(base, "_test.go") || base == "terms.go" || commandOnly[dir+"/"+base] != "" {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "contexts.PermanentPath" {
				return false // only a command saves a context
			}
			text, isText := joinedText(n)
			if imported, ok := strings.CutPrefix(text, "loggia/"); ok && strings.HasPrefix(dir, "node/") == strings.HasPrefix(imported, "node/") {
				texts = append(texts, literals(t, imported, seen)...)
			} else if isText {
				texts = append(texts, text)
			}
			return !isText
		})
	}
	return texts
}

func joinedText(n ast.Node) (string, bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(n.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		left, leftOK := joinedText(n.X)
		right, rightOK := joinedText(n.Y)
		return left + right, leftOK && rightOK
	}
	return "", false
}

func TestMessagesNameFlagsOnlyAsTerms(t *testing.T) {
	seen := map[string]bool{}
	texts := literals(t, "cmd/loggia/sdk", seen)
	texts = append(texts, literals(t, "node/auth/access", seen)...) // every request can get its refusals
	flagOrCommand := regexp.MustCompile(`\b(?:loggia|wipefs) [^;,)\n]*|-*--[a-z][\w-]*`)
	for _, text := range texts {
		for _, match := range flagOrCommand.FindAllString(text, -1) {
			if strings.HasPrefix(match, "--") && otherFlags[match] == "" {
				t.Errorf("%q names %s; pass a remedy.Term as an argument instead", text, match)
			}
		}
	}
	if len(seen) < 40 {
		t.Errorf("found only %d packages", len(seen))
	}
}

func TestEveryTermHasWords(t *testing.T) {
	source, err := os.ReadFile(filepath.Join(moduleDir, "internal/remedy/terms.go"))
	terms := regexp.MustCompile(`Term = "(.*)"`).FindAllSubmatch(source, -1)
	if err != nil || len(terms) == 0 {
		t.Fatalf("found no terms: %v", err)
	}
	for _, m := range terms {
		if term := remedy.Term(m[1]); cmp.Or(publishTerms[term], pullTerms[term]) == "" {
			t.Errorf("no option stands for %s", term)
		}
	}
}

func TestTermsNameWhatExists(t *testing.T) {
	var texts []string
	for _, table := range []remedy.Words{publishTerms, pullTerms} {
		texts = slices.AppendSeq(texts, maps.Values(table))
	}
	types := map[string]any{
		"Options": Options{}, "PublishOptions": PublishOptions{}, "PullOptions": PullOptions{},
		"v1.ImagePatch": v1.ImagePatch{}, "Client.API()": &client.Client{},
	}
	for _, m := range regexp.MustCompile(`([\w.()]+)\.([A-Z]\w+)`).FindAllStringSubmatch(strings.Join(texts, " "), -1) {
		value := reflect.ValueOf(types[m[1]])
		if !value.MethodByName(m[2]).IsValid() && !reflect.Indirect(value).FieldByName(m[2]).IsValid() {
			t.Errorf("%s does not exist", m[0])
		}
	}
}

func TestCanceledWriteKeepsItsUnknownOutcome(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := explain(ctx, nil, gallery.ErrUnknownOutcome)
	if !errors.Is(err, gallery.ErrUnknownOutcome) || !errors.Is(err, ErrInterrupted) || ExitCode(err) != 130 {
		t.Errorf("got %v with the exit code %d", err, ExitCode(err))
	}
}

func TestExpiredCallKeepsItsCause(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	cause := &gallery.Error{Kind: gallery.ErrUnavailable, Op: "get version", Err: ctx.Err()}
	err := explain(ctx, nil, cause)
	if !errors.Is(err, gallery.ErrUnavailable) || !errors.Is(err, ctx.Err()) || err.Error() != cause.Error() {
		t.Errorf("got %v, want %v", err, cause)
	}
	if errors.Is(err, context.Canceled) || ExitCode(err) != 130 { // programs treat a cancellation as a clean shutdown
		t.Errorf("%v matches context.Canceled, or has the exit code %d", err, ExitCode(err))
	}
}

func TestEachExitCodeHasOneKind(t *testing.T) {
	cases := []struct {
		code        int
		kind, cause error
	}{
		{1, ErrFailed, io.ErrUnexpectedEOF}, {2, ErrUsage, gallery.ErrInvalid}, {3, ErrNotFound, gallery.ErrNotFound},
		{4, ErrDenied, gallery.ErrForbidden}, {5, ErrConflict, &gallery.Error{Kind: gallery.ErrLocked}},
		{6, ErrReplication, clierr.ErrSomeFailed}, {7, ErrNoLeader, gallery.ErrUnknownOutcome},
		{8, ErrUnreachable, fs.ErrNotExist}, {9, ErrVerification, gallery.ErrVerification}, {130, ErrInterrupted, context.Canceled},
	}
	for _, c := range cases {
		err := Explain(fmt.Errorf("call: %w", c.cause))
		if ExitCode(err) != c.code || ExitCode(c.kind) != c.code || exit.Code(c.cause) != c.code || !errors.Is(err, c.cause) {
			t.Errorf("%v: exit code %d, want %d and its cause", err, ExitCode(err), c.code)
		}
		for _, other := range cases {
			if errors.Is(err, other.kind) != (other.code == c.code) {
				t.Errorf("%v: errors.Is is wrong for the kind %q", err, other.kind)
			}
		}
	}
	if code := ExitCode(Explain(context.DeadlineExceeded)); code != 130 {
		t.Errorf("an expired deadline has the exit code %d", code)
	}
}
