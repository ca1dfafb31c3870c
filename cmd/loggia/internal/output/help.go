package output

import (
	"regexp"
	"strings"
)

var (
	// proseWord keeps a flag's value, such as west,east, in one piece.
	proseWord = regexp.MustCompile(`[^ ]+`)
	// shellWord matches what a line continuation must not split: a word with its quoted parts, or a comment.
	shellWord = regexp.MustCompile(`#.*|(?:"[^"]*"|'[^']*'|[^ ])+(?: +\\$)?`)
	// firstColumn matches a flag or a name up to the start of its description.
	firstColumn = regexp.MustCompile(`^ +[^ ].*?  +`)
)

const (
	// minDescriptionWidth is the narrowest column of descriptions. With less room, they start below their flags.
	minDescriptionWidth = 36
	continuationIndent  = "        "
)

// FitHelp breaks the lines of a command's help between words, so that they fit width. Examples remain valid commands.
func FitHelp(help string, width int) string {
	var out []string
	var inExamples bool
	lines := strings.Split(help, "\n")
	for i, line := range lines {
		if isProse(line) {
			inExamples = line == "Examples:"
		}
		switch {
		case length(line) <= width:
			out = append(out, line)
		case inExamples:
			out = append(out, fitExample(line, width)...)
		case !isProse(line):
			out = append(out, fitColumns(line, width)...)
		default:
			parts := splitBetween(proseWord, line, width)
			if last := len(parts) - 1; i+1 < len(lines) && isProse(lines[i+1]) && !strings.HasSuffix(line, ".") {
				lines[i+1] = parts[last] + " " + lines[i+1] // the sentence continues there
				parts = parts[:last]
			}
			out = append(out, parts...)
		}
	}
	return strings.Join(out, "\n")
}

func isProse(line string) bool { return line != "" && line[0] != ' ' }

// fitColumns wraps an indented line. A description stays in its column.
func fitColumns(line string, width int) []string {
	label := firstColumn.FindString(line)
	switch {
	case label == "":
		return hang(line, proseWord, width)
	case width-length(label) < minDescriptionWidth:
		below := indented(continuationIndent, splitBetween(proseWord, line[len(label):], width-len(continuationIndent)))
		return append([]string{strings.TrimRight(label, " ")}, below...)
	}
	parts := splitBetween(proseWord, line[len(label):], width-length(label))
	return append([]string{label + parts[0]}, indented(strings.Repeat(" ", length(label)), parts[1:])...)
}

// fitExample continues a command with backslashes. A comment at its end moves above it.
func fitExample(line string, width int) (lines []string) {
	words := shellWord.FindAllString(line, -1)
	if len(words) > 0 && strings.HasPrefix(words[len(words)-1], "#") {
		const mark = "  # "
		comment := words[len(words)-1]
		lines = indented(mark, splitBetween(proseWord, strings.TrimLeft(comment, "# "), width-len(mark)))
		line = strings.TrimRight(strings.TrimSuffix(line, comment), " ")
	}
	if line == "" {
		return lines
	}
	const continued = ` \`
	parts := hang(line, shellWord, width-len(continued))
	for i := range len(parts) - 1 {
		parts[i] += continued
	}
	return append(lines, parts...)
}

// hang splits a line between words, and indents all parts but the first.
func hang(line string, words *regexp.Regexp, width int) []string {
	first := splitBetween(words, line, width)[0]
	rest := strings.TrimLeft(line[len(first):], " ")
	if rest == "" {
		return []string{first}
	}
	return append([]string{first}, indented(continuationIndent, splitBetween(words, rest, width-len(continuationIndent)))...)
}

func indented(prefix string, lines []string) []string {
	for i := range lines {
		lines[i] = prefix + lines[i]
	}
	return lines
}
