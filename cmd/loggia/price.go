package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/internal/textinput"
)

func (c usageCommands) priceCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "price", Short: "Manage the prices that loggia cost uses", GroupID: groupCluster}
	cmd.AddCommand(
		&cobra.Command{Use: "set FILE", Short: "Replace the price table", Args: cobra.ExactArgs(1),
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
			RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				prices, err := readPrices(args[0])
				if err != nil {
					return clierr.Usagef("%s: %w", args[0], err)
				}
				return c.printPrices(cl.PutPrices(cmd.Context(), prices))
			})},
		&cobra.Command{Use: "list", Short: "Show the price table", Args: cobra.NoArgs, Example: "  loggia price list -o yaml",
			RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				return c.printPrices(cl.Prices(cmd.Context()))
			})})
	return cmd
}

func readPrices(path string) (prices v1.Prices, err error) {
	text, err := textinput.ReadFile(path)
	if err != nil {
		return prices, err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err = decoder.Decode(&prices); errors.Is(err, io.EOF) {
		return prices, errors.New("the file is empty; write {} to remove all prices")
	} else if err != nil {
		return prices, err
	}
	return prices, requirePrices(text)
}

// requirePrices refuses entries without a price, which would otherwise be read as free.
func requirePrices(text []byte) error {
	var table struct{ Storage, Egress []yaml.Node }
	if err := yaml.Unmarshal(text, &table); err != nil {
		return err
	}
	for _, node := range slices.Concat(table.Storage, table.Egress) {
		var entry struct{ Price *float64 }
		if err := node.Decode(&entry); err != nil || entry.Price == nil {
			return fmt.Errorf("line %d: the entry has no price; write \"price: 0\" if it is free", node.Line)
		}
	}
	return nil
}

func (c usageCommands) printPrices(prices v1.Prices, err error) error {
	if err != nil {
		return err
	}
	t := table{head: []string{"ITEM", "REGION", "PRICE", "PER"}}
	amount := func(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) + " " + prices.Currency }
	for _, p := range prices.Storage {
		t.add(p.Class, cmp.Or(p.Region, "any"), amount(p.Price), "GiB and month")
	}
	for _, p := range prices.Egress {
		t.add("egress", cmp.Or(p.From, "any")+" to "+cmp.Or(p.To, "any"), amount(p.Price), "GiB")
	}
	return c.print(prices, t)
}
