package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/internal/printable"
)

// table is the human-readable form of a result.
type table struct {
	head []string
	rows [][]string
}

func (t *table) add(cells ...string) { t.rows = append(t.rows, cells) }

// detail adds one field of a detail view, with a row for each value. It leaves out empty values.
func (t *table) detail(label string, values ...string) {
	label += ":"
	for _, value := range values {
		if value != "" {
			t.add(label, value)
			label = ""
		}
	}
}

// printsTables reports whether the output is for people.
func (c *cli) printsTables() bool { return c.format == "table" || c.format == "" }

// labels fetches the names that a table shows in place of ids. Other formats keep the ids and need no request.
func (c *cli) labels(ctx context.Context, cl *client.Client, fetch func(context.Context, *client.Client) lookup.Names) lookup.Names {
	if !c.printsTables() {
		return nil
	}
	return fetch(ctx, cl)
}

// checkFormat rejects an unknown --output before the command runs. If a command defines its own --output, that flag
// names a file and the format comes from the environment.
func (c *cli) checkFormat(cmd *cobra.Command) error {
	if f := cmd.LocalNonPersistentFlags().Lookup("output"); f != nil {
		c.format = env("LOGGIA_OUTPUT", "table")
	}
	c.format = strings.ToLower(c.format)
	if c.format == "csv" && cmd.Annotations[csvAnnotation] != "" {
		return nil
	}
	if !slices.Contains(formats, c.format) {
		return clierr.Usagef("--output: %q: must be table, json or yaml", c.format)
	}
	return nil
}

// formats are the values of --output. An empty value means a table.
var formats = []string{"table", "json", "yaml", ""}

// print writes v as JSON or YAML, or t as a table, depending on --output.
func (c *cli) print(v any, t table) error {
	switch c.format {
	case "json":
		return c.printJSON(json.MarshalIndent(v, "", "  "))
	case "yaml":
		return c.printYAML(v)
	default:
		return c.printTable(t)
	}
}

// printJSON writes the result of a json.Marshal function.
func (c *cli) printJSON(encoded []byte, err error) error {
	if err == nil {
		_, err = fmt.Fprintf(c.out, "%s\n", printable.JSON(encoded))
	}
	return err
}

// errorText escapes an error for a terminal. It indents continuation lines, so that quoted text cannot pose as other output.
func errorText(err error) string {
	separator := "\n  "
	if errors.Is(err, clierr.ErrUsage) {
		separator = "\n"
	}
	return joinEscaped(strings.Split(err.Error(), "\n"), separator)
}

func joinEscaped(texts []string, separator string) string {
	escaped := make([]string, len(texts))
	for i, text := range texts {
		escaped[i] = printable.Line(text)
	}
	return strings.Join(escaped, separator)
}

// printYAML goes through JSON, so that both formats have the same names.
func (c *cli) printYAML(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	var n yaml.Node
	if err := yaml.Unmarshal(printable.JSON(b), &n); err != nil {
		return err
	}
	plain(&n)
	e := yaml.NewEncoder(c.out)
	e.SetIndent(2)
	if err := e.Encode(&n); err != nil {
		return err
	}
	return e.Close()
}

// plain drops JSON's flow style and quotes.
func plain(n *yaml.Node) {
	n.Style = 0
	for _, c := range n.Content {
		plain(c)
	}
}

func (c *cli) printTable(t table) error {
	w := tabwriter.NewWriter(c.out, 0, 4, 2, ' ', 0)
	if len(t.head) > 0 {
		fmt.Fprintln(w, joinEscaped(t.head, "\t"))
	}
	for _, r := range t.rows {
		fmt.Fprintln(w, joinEscaped(r, "\t"))
	}
	return w.Flush()
}
