//go:build compare

package lastrelease

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestChangedDefaults runs testdata/defaults.txt, which explains its format.
func TestChangedDefaults(t *testing.T) {
	for _, change := range paragraphs(read(t, "testdata/defaults.txt")) {
		t.Run(change["name"][0], func(t *testing.T) {
			t.Parallel()
			checkInChangelog(t, change)
			t.Logf("upgrade step: %s", change["changelog"][0])
			prepare(t, *released, change).wantResult(change["run"], change["was"][0])

			s := prepare(t, *current, change)
			s.wantResult(change["run"], change["now"][0])
			s.wantResult(change["instead"], change["was"][0])
		})
	}
}

// prepare starts a cluster of one release, and runs the set-up of a change with the same binary.
func prepare(t *testing.T, binary string, change paragraph) *session {
	s := startSession(t, binary, binary)
	s.write("zeros.raw", strings.Repeat("\x00", 4096))
	for _, line := range change["file"] {
		name, content, _ := strings.Cut(line, " ")
		s.write(name, content)
	}
	for _, line := range change["setup"] {
		s.capture(strings.Join(change["capture"], " "), s.expect(line, true))
	}
	return s
}

// wantResult runs commands, and matches the last one's exit code and both its outputs, without quotes and spaces.
func (s *session) wantResult(lines []string, pattern string) {
	s.t.Helper()
	last := len(lines) - 1
	for _, line := range lines[:last] {
		s.expect(line, true)
	}
	out, code := s.run(lines[last])
	result := fmt.Sprintf("exit %d: %s%s", code, out, s.transcript[len(s.transcript)-1].Stderr)
	if !regexp.MustCompile(strings.ReplaceAll(pattern, " ", "")).MatchString(jsonLayout.ReplaceAllString(result, "")) {
		s.t.Errorf("%s %s: want %s, got %s", s.cli, lines[last], pattern, result)
	}
}
