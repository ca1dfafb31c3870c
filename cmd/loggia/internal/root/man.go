package root

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
)

func manCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "man DIR",
		Short:   "Write a man page for each command",
		Hidden:  true,
		Example: "  loggia man ~/.local/share/man/man1",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			return writeManPages(cmd.Root(), args[0])
		},
	}
}

func manName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// writeManPages does not use cobra/doc, which would read the plain help texts as Markdown.
func writeManPages(cmd *cobra.Command, dir string) error {
	var page strings.Builder
	fmt.Fprintf(&page, ".TH %s 1 \"\" \"Loggia %s\"\n.nh\n.ad l\n.SH NAME\n%s \\- %s\n",
		strings.ToUpper(manName(cmd)), cmd.Root().Version, manName(cmd), escapeRoff(cmd.Short))
	fmt.Fprintf(&page, ".SH SYNOPSIS\n%s\n.SH DESCRIPTION\n%s\n",
		escapeRoff(cmd.UseLine()), escapeRoff(cmp.Or(cmd.Long, cmd.Short+".")))

	if flags := cmd.LocalFlags().FlagUsages(); flags != "" {
		page.WriteString(".SH OPTIONS\n")
		for line := range strings.Lines(flags) {
			name, usage, _ := strings.Cut(strings.TrimSpace(line), "  ")
			fmt.Fprintf(&page, ".TP\n\\fB%s\\fR\n%s\n", escapeRoff(name), escapeRoff(strings.TrimSpace(usage)))
		}
	}
	if cmd.Example != "" {
		fmt.Fprintf(&page, ".SH EXAMPLES\n.nf\n%s\n.fi\n", escapeRoff(cmd.Example))
	}

	page.WriteString(".SH SEE ALSO\n")
	link := func(other *cobra.Command) {
		fmt.Fprintf(&page, ".TP\n.BR %s (1)\n%s\n", manName(other), escapeRoff(other.Short))
	}
	cmd.VisitParents(link)
	for _, sub := range cmd.Commands() {
		if !sub.IsAvailableCommand() {
			continue
		}
		link(sub)
		if err := writeManPages(sub, dir); err != nil {
			return err
		}
	}

	return os.WriteFile(filepath.Join(dir, manName(cmd)+".1"), []byte(page.String()), 0o644)
}

func escapeRoff(text string) string {
	escape := strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "\n.", "\n\\&.")
	return escape.Replace("\n" + text)[1:]
}
