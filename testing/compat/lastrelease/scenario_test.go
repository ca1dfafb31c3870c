//go:build compare

package lastrelease

import (
	"regexp"
	"strings"
)

// paragraph holds the values of lines "KEY VALUE" by key.
type paragraph map[string][]string

func paragraphs(text string) (all []paragraph) {
	for block := range strings.SplitSeq(text, "\n\n") {
		p := paragraph{}
		for line := range strings.Lines(block) {
			if key, value, _ := strings.Cut(strings.TrimSpace(line), " "); key != "" && key != "#" {
				p[key] = append(p[key], value)
			}
		}
		if len(p) > 0 {
			all = append(all, p)
		}
	}
	return all
}

// playScenario runs testdata/scenario.txt, which explains its format.
func (s *session) playScenario() {
	var out string
	for line := range strings.Lines(read(s.t, "testdata/scenario.txt")) {
		line = strings.TrimSpace(line)
		switch key, value, _ := strings.Cut(line, " "); key {
		case "", "#":
		case "run", "refused":
			out = s.expect(value, key == "run")
		case "show":
			s.expect(value, true)
			out = s.expect(value+" -o json", true)
		case "capture":
			s.capture(value, out)
		case "save":
			name, more, _ := strings.Cut(value, " ")
			s.write(name, out+strings.ReplaceAll(more, `\n`, "\n"))
		case "set":
			name, text, _ := strings.Cut(value, " ")
			s.variables[name] = s.expand(text)
		default:
			s.request(line)
		}
	}
}

// expect keeps a mistake in the scenario from failing alike in both releases, which would compare nothing.
func (s *session) expect(line string, succeeds bool) string {
	out, code := s.run(line)
	if (code == 0) != succeeds {
		s.t.Errorf("%s exits with %d: %s", line, code, s.transcript[len(s.transcript)-1].Stderr)
	}
	return out
}

// playWrites runs each case of TestEveryWriteTwiceAndBesideARival, which has one for every writing command: first without
// the right to write, and then twice. It uses the cases of the release, whose CLI knows all their flags.
func (s *session) playWrites() {
	for _, c := range paragraphs(read(s.t, *releaseSource+"/cmd/loggia/internal/root/testdata/writes.txt")) {
		if c["untested"] != nil {
			continue
		}
		for _, line := range c["file"] {
			name, content, _ := strings.Cut(s.expand(line), " ")
			s.write(name, content)
		}
		for _, line := range c["request"] {
			s.request(line)
		}
		for _, line := range append(c["setup"], c["rival"]...) {
			s.expect(line, true)
		}
		out, code := s.run(c["run"][0] + " --token $READER")
		if code == 0 { // a reader may manage download URLs
			s.record(c["run"][0], "", "")
		} else {
			out = s.expect(c["run"][0], c["rival"] == nil || c["exit"] == nil || c["exit"][0] == "0")
		}
		s.run(c["run"][0])
		if c["show"] != nil {
			out = ""
		}
		for _, line := range c["show"] {
			// Refusals reach the activity log in batches, so its newest events vary. The scenario compares earlier ones.
			if !strings.HasPrefix(line, "activity ") {
				out += s.expect(line+" -o json", true)
			}
		}
		s.capture(strings.Join(c["want"], " "), out)
	}
}

var jsonLayout = regexp.MustCompile(`["\s]`)

// capture sets a variable for each named group of the patterns, which match JSON without quotes and spaces.
func (s *session) capture(patterns, out string) {
	for _, text := range strings.Fields(patterns) {
		pattern := regexp.MustCompile(s.expand(text))
		for i, value := range pattern.FindStringSubmatch(jsonLayout.ReplaceAllString(out, "")) {
			s.variables[pattern.SubexpNames()[i]] = value
		}
	}
}
