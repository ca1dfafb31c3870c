package usagecmd

import (
	"cmp"
	"encoding/csv"
	"errors"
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
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/strictyaml"
	"loggia/internal/textinput"
)

func Cost(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:         "cost",
		Short:       "Show storage and egress costs for a period",
		Args:        cobra.NoArgs,
		GroupID:     cli.GroupResources,
		Annotations: map[string]string{output.CSVAnnotation: "true"},
		Long: `Show what image and application versions cost at the prices of loggia price. Storage is the occupied
size times the replicas. Egress is the occupied size, once for each region besides the home region.
STORED and SENT are the bytes really written and transferred in the period, after deduplication and
compression. This command also accepts --output csv.`,
		Example: "  loggia cost --by version\n  loggia cost --by subscription --all-subscriptions --from 2026-11-01 --to 2026-12-01 -o csv",
	}

	var q v1.CostQuery
	f := cmd.Flags()
	f.StringVar(&q.By, "by", "gallery", "group by subscription, gallery, version or region")
	f.String("from", "", "start of the period: a date (UTC) or an RFC 3339 time (default: the start of its last month)")
	f.String("to", "", "end of the period, exclusive; a future time gives a forecast (default: now)")
	f.Bool("all-subscriptions", false, "include all subscriptions instead of the selected one")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) (err error) {
		if group := input.ChangedText(cmd, "resource-group"); group != nil {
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
			fmt.Fprintf(env.UI.Err, "warning: no price for %s; counted as 0 (see loggia price set)\n",
				output.JoinEscaped(cost.Unpriced, ", "))
		}

		if env.UI.Format == "csv" {
			return writeCostCSV(env.UI.Out, cost)
		}
		fmt.Fprintf(env.UI.Err, "period: %s to %s\n", cost.From.Format(time.RFC3339), cost.To.Format(time.RFC3339))
		return env.UI.Print(cost, costTable(cost, q.All))
	})
	return cmd
}

func readPeriodFlag(cmd *cobra.Command, name string, into *time.Time) (err error) {
	if text := input.ChangedText(cmd, name); text != nil {
		if *into, err = input.ParseDate(*text); err != nil {
			return clierr.Usagef("--%s %.64q: must be a date such as 2030-01-31 or an RFC 3339 time", name, *text)
		}
	}
	return nil
}

func costTable(cost v1.Cost, withSubscription bool) output.Table {
	t := output.Table{
		Head: []string{strings.ToUpper(cost.By), "STORAGE", "GIB-MONTHS", "EGRESS", "STORAGE COST", "EGRESS COST",
			strings.TrimSpace("TOTAL " + cost.Currency), "STORED", "SENT"},
		Secondary: []string{"SENT", "STORED"},
	}
	decimal := func(x float64) string { return strconv.FormatFloat(x, 'f', 2, 64) }
	for _, r := range append(cost.Rows, cost.Total) {
		if withSubscription && r.Subscription != "" {
			r.Name += " (" + r.Subscription + ")"
		}
		t.Add(r.Name, printable.Size(r.StorageBytes), decimal(r.StorageGiBMonths), printable.Size(r.EgressBytes),
			decimal(r.StorageCost), decimal(r.EgressCost), decimal(r.Cost), printable.Size(r.StoredBytes), printable.Size(r.SentBytes))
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

func Price(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "price", Short: "Manage the prices that loggia cost uses", GroupID: cli.GroupCluster}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "set FILE",
			Short: "Replace the price table",
			Args:  cobra.ExactArgs(1),
			Long: `Replace the price table with a YAML or JSON file. Storage is per GiB and month, egress per GiB.
An omitted region matches any.

  currency: EUR
  storage:
    - {class: Standard_LRS, price: 0.05}
    - {class: Premium_LRS, region: west, price: 0.13}
  egress:
    - {price: 0.02}
    - {from: west, to: east, price: 0.08}`,
			Example: "  loggia price set prices.yaml",
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				prices, warnings, err := readPrices(args[0])
				if err != nil {
					return clierr.Usagef("%s: %w", args[0], err)
				}
				for _, warning := range warnings {
					env.UI.Warnf("%s: %s", args[0], warning)
				}
				stored, err := cl.PutPrices(cmd.Context(), prices)
				return printPrices(env.UI, stored, err)
			}),
		},
		&cobra.Command{
			Use:     "list",
			Short:   "Show the price table",
			Args:    cobra.NoArgs,
			Example: "  loggia price list -o yaml",
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				stored, err := cl.Prices(cmd.Context())
				return printPrices(env.UI, stored, err)
			}),
		})
	return cmd
}

// priceFile is v1.Prices with optional prices, so that a missing one is not read as free.
type priceFile struct {
	Currency string `yaml:"currency"`
	Storage  []struct {
		Class  string   `yaml:"class"`
		Region string   `yaml:"region"`
		Price  *float64 `yaml:"price"`
	} `yaml:"storage"`
	Egress []struct {
		From  string   `yaml:"from"`
		To    string   `yaml:"to"`
		Price *float64 `yaml:"price"`
	} `yaml:"egress"`
}

func readPrices(path string) (prices v1.Prices, warnings []string, err error) {
	text, err := textinput.ReadFile(path)
	if err != nil {
		return prices, nil, err
	}
	var file *priceFile
	root, err := strictyaml.DecodeFirst("", text, &file)
	if err != nil || file == nil {
		return prices, nil, cmp.Or(err, errors.New("the file is empty; write {} to remove all prices"))
	}
	const noPrice = `line %d: the entry has no price; write "price: 0" if it is free`
	prices.Currency = file.Currency
	for i, p := range file.Storage {
		if p.Price == nil {
			return prices, nil, fmt.Errorf(noPrice, root.At("storage", i).Line())
		}
		prices.Storage = append(prices.Storage, v1.StoragePrice{Class: p.Class, Region: p.Region, Price: *p.Price})
	}
	for i, p := range file.Egress {
		if p.Price == nil {
			return prices, nil, fmt.Errorf(noPrice, root.At("egress", i).Line())
		}
		prices.Egress = append(prices.Egress, v1.EgressPrice{From: p.From, To: p.To, Price: *p.Price})
	}
	return prices, root.Warnings(), nil
}

func printPrices(ui *output.Printer, prices v1.Prices, err error) error {
	if err != nil {
		return err
	}
	t := output.Table{Head: []string{"ITEM", "REGION", "PRICE", "PER"}}
	amount := func(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) + " " + prices.Currency }
	for _, p := range prices.Storage {
		t.Add(p.Class, cmp.Or(p.Region, "any"), amount(p.Price), "GiB and month")
	}
	for _, p := range prices.Egress {
		t.Add("egress", cmp.Or(p.From, "any")+" to "+cmp.Or(p.To, "any"), amount(p.Price), "GiB")
	}
	return ui.Print(prices, t)
}
