package root

import (
	_ "embed"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode"

	"github.com/spf13/cobra"
)

// topicIndex has a line for each page of the manual: its path, its title and its subjects, separated by tabs. A line for
// each of its sections follows, with "#" and the heading. make docs generates it from the manual.
//
//go:embed topics.tsv
var topicIndex string

// maxTopicMatches limits the commands and the pages that are named for a topic.
const maxTopicMatches = 12

// fillers are the words of a question that a heading need not have.
var fillers = strings.Fields("a an are do for how i in is my of on the to why")

// explainTopic prints the commands, pages and sections of the manual that match every word of topic. It reports whether
// it found any.
func explainTopic(out io.Writer, root *cobra.Command, topic []string) (found bool) {
	wanted := slices.DeleteFunc(stems(strings.Join(topic, " ")), func(stem string) bool { return slices.Contains(fillers, stem) })
	matches := func(text string) bool {
		have := stems(text)
		return len(wanted) > 0 && !slices.ContainsFunc(wanted, func(stem string) bool { return !slices.Contains(have, stem) })
	}

	var commands []string
	var visit func(parent *cobra.Command)
	visit = func(parent *cobra.Command) {
		for _, cmd := range parent.Commands() {
			if cmd.Hidden {
				continue
			}
			if matches(cmd.Name() + " " + strings.Join(cmd.Aliases, " ") + " " + cmd.Short) {
				commands = append(commands, cmd.CommandPath()+"\t"+cmd.Short)
			}
			visit(cmd)
		}
	}
	visit(root)
	pages := matchingPages(matches)

	printMatches(out, "Commands:", commands)
	if len(commands) > 0 && len(pages) > 0 {
		fmt.Fprintln(out)
	}
	printMatches(out, "Pages of the manual, which packages install in /usr/share/doc/loggia:", pages)
	return len(commands)+len(pages) > 0
}

// matchingPages lists the matching pages, and then the matching sections of other pages. Symptoms come before other sections.
func matchingPages(matches func(text string) bool) []string {
	var pages, symptoms, sections []string
	var path, title string
	for line := range strings.Lines(topicIndex) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		row := "\t" + fields[1]
		switch {
		case !strings.HasPrefix(line, "#"):
			path, title = fields[0], fields[1]
			if matches(strings.Join(fields[1:], " ")) {
				pages = append(pages, path+row)
			}
		case matches(title) || !matches(title+" "+fields[1]):
		case strings.HasSuffix(path, "/troubleshooting.md"):
			symptoms = append(symptoms, path+row)
		default:
			sections = append(sections, path+row)
		}
	}
	return slices.Concat(pages, symptoms, sections)
}

func printMatches(out io.Writer, heading string, rows []string) {
	if len(rows) == 0 {
		return
	}
	fmt.Fprintln(out, heading)
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, row := range rows[:min(len(rows), maxTopicMatches)] {
		fmt.Fprintln(table, "  "+row)
	}
	_ = table.Flush() // as for the rest of the help, a closed output is no error
	if more := len(rows) - maxTopicMatches; more > 0 {
		fmt.Fprintf(out, "  and %d more; add a word to narrow the topic\n", more)
	}
}

// stems returns the words of a text in lower case and without common endings, so that "backups" finds "backup" and
// "upgrading" finds "upgrades".
func stems(text string) []string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	for i := range words {
		for _, ending := range []string{"s", "ing", "ion", "ed", "ure", "e"} {
			if stem, found := strings.CutSuffix(words[i], ending); found && len(stem) >= 3 {
				words[i] = stem
			}
		}
	}
	return words
}
