package main

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/internal/printable"
)

// csvAnnotation marks the commands that accept --output csv.
const csvAnnotation = "csv"

func (c usageCommands) costCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "cost", Short: "Show storage and egress costs for a period", Args: cobra.NoArgs,
		GroupID: groupResources, Annotations: map[string]string{csvAnnotation: "true"},
		Long: `Show what image and application versions cost at the prices of loggia price. Storage is the occupied
size times the replicas. Egress is the occupied size, once for each region besides the home region.
STORED and SENT are the bytes really written and transferred in the period, after deduplication and
compression. This command also accepts --output csv.`,
		Example: "  loggia cost --by version\n  loggia cost --by subscription --all-subscriptions --from 2026-11-01 --to 2026-12-01 -o csv"}
	var q v1.CostQuery
	f := cmd.Flags()
	f.StringVar(&q.By, "by", "gallery", "group by subscription, gallery, version or region")
	f.String("from", "", "start of the period: a date (UTC) or an RFC 3339 time (default: the start of its last month)")
	f.String("to", "", "end of the period, exclusive; a future time gives a forecast (default: now)")
	f.Bool("all-subscriptions", false, "include all subscriptions instead of the selected one")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) (err error) {
		if group := changedText(cmd, "resource-group"); group != nil {
			return clierr.Usagef("--resource-group %.64q: a cost report covers whole subscriptions; "+
				"omit the flag and use --by gallery", *group)
		}
		q.All, err = allSubscriptions(cmd)
		if err := cmp.Or(err, readPeriodFlag(cmd, "from", &q.From), readPeriodFlag(cmd, "to", &q.To)); err != nil {
			return err
		}
		cost, err := cl.Cost(cmd.Context(), q)
		if err != nil {
			return err
		}
		if len(cost.Unpriced) > 0 {
			fmt.Fprintf(c.err, "warning: no price for %s; counted as 0 (see loggia price set)\n", joinEscaped(cost.Unpriced, ", "))
		}
		if c.format == "csv" {
			return writeCostCSV(c.out, cost)
		}
		fmt.Fprintf(c.err, "period: %s to %s\n", cost.From.Format(time.RFC3339), cost.To.Format(time.RFC3339))
		return c.print(cost, costTable(cost, q.All))
	})
	return cmd
}

func readPeriodFlag(cmd *cobra.Command, name string, into *time.Time) (err error) {
	if text := changedText(cmd, name); text != nil {
		if *into, err = date(*text); err != nil {
			return clierr.Usagef("--%s %.64q: must be a date such as 2030-01-31 or an RFC 3339 time", name, *text)
		}
	}
	return nil
}

func costTable(cost v1.Cost, withSubscription bool) table {
	t := table{head: []string{strings.ToUpper(cost.By), "STORAGE", "GIB-MONTHS", "EGRESS", "STORAGE COST", "EGRESS COST",
		strings.TrimSpace("TOTAL " + cost.Currency), "STORED", "SENT"}}
	decimal := func(x float64) string { return strconv.FormatFloat(x, 'f', 2, 64) }
	for _, r := range append(cost.Rows, cost.Total) {
		if withSubscription && r.Subscription != "" {
			r.Name += " (" + r.Subscription + ")"
		}
		t.add(r.Name, display.Size(r.StorageBytes), decimal(r.StorageGiBMonths), display.Size(r.EgressBytes),
			decimal(r.StorageCost), decimal(r.EgressCost), decimal(r.Cost), display.Size(r.StoredBytes), display.Size(r.SentBytes))
	}
	return t
}

func writeCostCSV(w io.Writer, cost v1.Cost) error {
	rows := [][]string{{cost.By, "subscriptionId", "from", "to", "storageBytes", "storageGiBMonths", "egressBytes",
		"storageCost", "egressCost", "cost", "currency", "storedBytes", "sentBytes"}}
	decimal := func(x float64) string { return strconv.FormatFloat(x, 'f', 6, 64) }
	for _, r := range cost.Rows {
		rows = append(rows, []string{spreadsheetText(r.Name), r.Subscription, cost.From.Format(time.RFC3339), cost.To.Format(time.RFC3339),
			fmt.Sprint(r.StorageBytes), decimal(r.StorageGiBMonths), fmt.Sprint(r.EgressBytes), decimal(r.StorageCost),
			decimal(r.EgressCost), decimal(r.Cost), spreadsheetText(cost.Currency), fmt.Sprint(r.StoredBytes), fmt.Sprint(r.SentBytes)})
	}
	return csv.NewWriter(w).WriteAll(rows)
}

// spreadsheetText keeps a spreadsheet from reading text as a formula or number: anything that does not start with a
// letter gets an apostrophe. That also applies after a semicolon, which separates cells in many locales.
func spreadsheetText(text string) string {
	parts := strings.Split(printable.Line(text), ";")
	for i, part := range parts {
		if first, _ := utf8.DecodeRuneInString(part); part != "" && !unicode.IsLetter(first) {
			parts[i] = "'" + part
		}
	}
	return strings.Join(parts, ";")
}
