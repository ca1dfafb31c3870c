// Package output prints results as tables, JSON or YAML, and shows warnings and prompts.
package output

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	v1 "loggia/api/v1"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/internal/strictyaml"
)

// Printer writes results to Out, and everything else to Err.
type Printer struct {
	Out, Err io.Writer
	Format   string // the value of --output

	warnedOfStaleState bool
}

// Formats are the values of --output. An empty value means a table.
var Formats = []string{"table", "json", "yaml", ""}

// CSVAnnotation marks the commands that accept --output csv.
const CSVAnnotation = "csv"

// DryRunNotice starts the output of every --dry-run.
const DryRunNotice = "dry run: nothing is changed"

// PrintsTables reports whether the output is for people.
func (p *Printer) PrintsTables() bool { return p.Format == "table" || p.Format == "" }

// Print writes v as JSON or YAML, or t as a table, depending on --output.
func (p *Printer) Print(v any, t Table) error {
	switch p.Format {
	case "json":
		return p.PrintJSON(json.MarshalIndent(v, "", "  "))
	case "yaml":
		return p.PrintYAML(v)
	default:
		return p.PrintTable(t)
	}
}

// PrintOne prints the resource that a request returned, or returns the request's error.
func PrintOne[T any](p *Printer, table func(...T) Table, v T, err error) error {
	if err != nil {
		return err
	}
	return p.Print(v, table(v))
}

// PrintAll is PrintOne for a list.
func PrintAll[T any](p *Printer, table func(...T) Table, list []T, err error) error {
	if err != nil {
		return err
	}
	return p.Print(list, table(list...))
}

// PrintJSON writes the result of a json.Marshal function.
func (p *Printer) PrintJSON(encoded []byte, err error) error {
	if err == nil {
		_, err = fmt.Fprintf(p.Out, "%s\n", printable.JSON(encoded))
	}
	return err
}

// ErrorText escapes an error for a terminal. It indents continuation lines, so that quoted text cannot pose as other output.
func ErrorText(err error) string {
	separator := "\n  "
	if errors.Is(err, clierr.ErrUsage) {
		separator = "\n"
	}
	return JoinEscaped(strings.Split(err.Error(), "\n"), separator)
}

func JoinEscaped(texts []string, separator string) string {
	escaped := make([]string, len(texts))
	for i, text := range texts {
		escaped[i] = printable.Line(text)
	}
	return strings.Join(escaped, separator)
}

// PrintYAML writes v as YAML. It converts v to JSON first, so that both formats have the same field names.
func (p *Printer) PrintYAML(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	var n yaml.Node
	if err := yaml.Unmarshal(printable.JSON(b), &n); err != nil {
		return err
	}
	dropStyle(&n)
	text, err := strictyaml.EncodeNode(&n)
	if err != nil {
		return err
	}
	_, err = p.Out.Write(text)
	return err
}

// dropStyle drops JSON's flow style and quotes.
func dropStyle(n *yaml.Node) {
	n.Style = 0
	for _, c := range n.Content {
		dropStyle(c)
	}
}

func (p *Printer) PrintJSONLine(v any) error { return p.PrintJSON(json.Marshal(v)) }

// Notef prints a line to standard error, where it does not disturb the output of any format.
func (p *Printer) Notef(format string, args ...any) {
	progress.Note(p.Err, fmt.Sprintf(format, args...))
}

// Display implements progress.Log.
func (p *Printer) Display() io.Writer { return p.Err }

// Warnf prints a formatted warning to standard error.
func (p *Printer) Warnf(format string, args ...any) { p.Notef("warning: "+format, args...) }

// Warn prints a warning to standard error.
func (p *Printer) Warn(message string) { p.Warnf("%s", message) }

func PrintWarnings(w io.Writer, warnings []v1.Warning) {
	for _, warning := range warnings {
		fmt.Fprintln(w, "warning:", printable.Line(warning.Message))
	}
}

// ShellQuote quotes a string for a POSIX shell.
func ShellQuote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
