package usagecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSpreadsheetText(t *testing.T) {
	for text, want := range map[string]string{"prod": "prod", "": "", "=A1": "'=A1", " +1": "' +1", "@x": "'@x", "007": "'007", "a;-1": "a;'-1"} {
		if got := spreadsheetText(text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

func TestPriceIsRequired(t *testing.T) {
	path := filepath.Join(t.TempDir(), "prices.yaml")
	for text, want := range map[string]string{
		"":                                      "the file is empty",
		"{}":                                    "",
		"egress: [&free {price: 0}, *free]":     "",
		"storage:\n- class: a\n  price:":        "line 2: the entry has no price",
		"egress:\n- {price: 1}\n- {from: west}": "line 3: the entry has no price",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := readPrices(path); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestPricesWithWarnings(t *testing.T) {
	path := filepath.Join(t.TempDir(), "prices.yaml")
	if err := os.WriteFile(path, []byte("egress: [{to: east, price: 010}]\n---\ncurrency: EUR"), 0o600); err != nil {
		t.Fatal(err)
	}
	prices, warnings, err := readPrices(path)
	if err != nil || len(prices.Egress) != 1 || prices.Egress[0].Price != 10 || prices.Egress[0].To != "east" || len(warnings) != 2 {
		t.Errorf("got %+v, %q, %v", prices, warnings, err)
	}
}
