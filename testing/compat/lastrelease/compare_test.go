//go:build compare

package lastrelease

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Each CLI runs against each cluster.
func TestCommandsAndRequests(t *testing.T) {
	compareSessions(t, *released, *current, func(s *session) {
		s.playScenario()
		s.playWrites()
	})
}

// The same source is built with the sdk of each release.
func TestGoProgram(t *testing.T) {
	build := func(module string) string {
		source, err := filepath.Abs("testdata/program/main.go")
		check(t, err)
		program := filepath.Join(t.TempDir(), "program")
		output(t, exec.Command("go", "-C", module, "build", "-o", program, source))
		return program
	}
	compareSessions(t, build(*releaseSource), build(repository), func(s *session) { s.expect("", true) })
}

// compareSessions plays against the release twice, and compares only the facts on which those two runs agree.
func compareSessions(t *testing.T, oldClient, newClient string, play func(*session)) {
	runs := []struct {
		name, client, server string
		transcript           []observation
	}{
		{name: "old-on-old", client: oldClient, server: *released},
		{name: "old-on-old-again", client: oldClient, server: *released},
		{name: "new-on-new", client: newClient, server: *current},
		{name: "old-on-new", client: oldClient, server: *current},
		{name: "new-on-old", client: newClient, server: *released},
	}
	t.Run("play", func(t *testing.T) {
		for i, run := range runs {
			t.Run(run.name, func(t *testing.T) {
				t.Parallel()
				s := startSession(t, run.client, run.server)
				play(s)
				runs[i].transcript = s.transcript
				if dir := os.Getenv("LOGGIA_KEEP"); dir != "" {
					text, _ := json.MarshalIndent(s.transcript, "", " ")
					check(t, os.WriteFile(filepath.Join(dir, strings.ReplaceAll(t.Name(), "/", "-")+".json"), text, 0o600))
				}
			})
		}
	})
	for _, run := range runs {
		if run.transcript == nil {
			t.Fatalf("%s did not run to its end", run.name)
		}
	}
	accepted := readAccepted(t)
	for i, before := range runs[0].transcript {
		varying := lost(before.Facts, runs[1].transcript[i].Facts)
		for _, run := range runs[2:] {
			before.Facts = slices.DeleteFunc(before.Facts, func(fact string) bool { return slices.Contains(varying, fact) })
			accepted.compare(t, run.name, before, run.transcript[i])
		}
	}
	t.Logf("compared %d steps", len(runs[0].transcript))
}

var (
	subcommand = regexp.MustCompile(`(?m)^([a-z][a-z-]*)\t`)
	flagLine   = regexp.MustCompile(`(?m)^ +(-\w, )?(--[\w-]+(?: \w+)?)(?:\[=true\|false\])?  .*?(\(default [^:\n]*\))?$`)
	aliasLine  = regexp.MustCompile(`Aliases:\n +(.*)`)
)

func TestFlagsAndAliases(t *testing.T) {
	env := []string{"HOME=" + t.TempDir()}
	run := func(binary, line string) string {
		cmd := exec.Command(binary, strings.Split(strings.TrimLeft(line, " "), " ")...)
		cmd.Env = env
		return output(t, cmd)
	}
	observe := func(path, help string) observation {
		o := observation{Step: path + " --help"}
		_, usage, _ := strings.Cut(help, "Usage:")
		if strings.Contains(usage, "loggia"+path) {
			o.Facts = append(o.Facts, "the command")
		}
		for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
			o.Facts = append(o.Facts, m[2], m[1]+m[2], m[2]+m[3])
		}
		if m := aliasLine.FindStringSubmatch(help); m != nil {
			o.Facts = append(o.Facts, strings.Split(m[1], ", ")...)
		}
		return o
	}
	accepted, paths := readAccepted(t), []string{""}
	for i := 0; i < len(paths); i++ {
		path := paths[i]
		help := run(*released, path+" --help")
		accepted.compare(t, "help", observe(path, help), observe(path, run(*current, path+" --help")))
		if path == "" || strings.Contains(help, "[command]") {
			for _, m := range subcommand.FindAllStringSubmatch(run(*released, "__complete"+path+" "), -1) {
				paths = append(paths, path+" "+m[1])
			}
		}
	}
	if len(paths) < 200 {
		t.Errorf("found only %d commands", len(paths))
	}
}

// acceptedDifferences are patterns for "RUN | STEP | LOST FACT".
type acceptedDifferences []*regexp.Regexp

func checkInChangelog(t *testing.T, p paragraph) {
	t.Helper()
	newest := strings.Split(read(t, repository+"/CHANGELOG.md"), "\n## ")[1]
	if len(p["changelog"]) != 1 || !strings.Contains(newest, p["changelog"][0]) {
		t.Errorf("the changelog's newest section lacks the entry of the difference %q", p)
	}
}

func readAccepted(t *testing.T) (accepted acceptedDifferences) {
	for _, p := range paragraphs(read(t, "testdata/accepted.txt")) {
		checkInChangelog(t, p)
		for _, pattern := range p["lost"] {
			accepted = append(accepted, regexp.MustCompile(pattern))
		}
	}
	return accepted
}

func (accepted acceptedDifferences) compare(t *testing.T, run string, before, after observation) {
	t.Helper()
	broken := slices.DeleteFunc(lost(before.Facts, after.Facts), func(fact string) bool {
		return slices.ContainsFunc(accepted, func(p *regexp.Regexp) bool { return p.MatchString(run + " | " + before.Step + " | " + fact) })
	})
	if len(broken) > 0 {
		t.Errorf("%s | %s\nlost:  %.1000s\nadded: %.1000s\n%s", run, before.Step, strings.Join(broken, "; "),
			strings.Join(lost(after.Facts, before.Facts), "; "), after.Stderr)
	}
}
