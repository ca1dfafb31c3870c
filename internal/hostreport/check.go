package hostreport

import (
	"regexp"
	"strings"
)

// checkLabel matches the start of CheckFailure's result, which other errors of the same attempt may precede.
var checkLabel = regexp.MustCompile(`check of version [0-9.]+: `)

// CheckFailure encodes the lines of a failed check as an error of a report. The last line is the verdict.
func CheckFailure(version string, lines []string) string {
	var kept []string
	for _, line := range lines {
		line = strings.TrimSpace(line)
		if line != "" {
			kept = append(kept, strings.ReplaceAll(line, LineBreak, "|"))
		}
	}
	return "check of version " + version + ": " + strings.Join(kept, LineBreak)
}

// SplitFailure returns the error of a report without the lines before a check's verdict, and those lines. Any other error
// is all summary.
func SplitFailure(text string) (summary string, output []string) {
	at := checkLabel.FindStringIndex(text)
	if at == nil {
		return text, nil
	}
	lines := strings.Split(text[at[1]:], LineBreak)
	last := len(lines) - 1
	return text[:at[1]] + lines[last], lines[:last]
}

// Summary returns the first result of SplitFailure.
func Summary(text string) string {
	summary, _ := SplitFailure(text)
	return summary
}

// ShortenFailure is Shorten for the error of a report. It cuts a check's output before it cuts the verdict.
func ShortenFailure(text string, limit int) string {
	const minOutput = 20 // bytes; less would say nothing
	at := checkLabel.FindStringIndex(text)
	end := strings.LastIndex(text, LineBreak)
	if len(text) <= limit || at == nil || end < at[1] {
		return Shorten(text, limit)
	}
	label := text[:at[1]]
	output := text[at[1]:end]
	verdict := text[end:]
	if room := limit - len(label) - len(verdict); room >= minOutput {
		return strings.ToValidUTF8(label+Shorten(output, room)+verdict, "")
	}
	return Shorten(Summary(text), limit)
}
