package main

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestChartShowsEveryMeasuredJob(t *testing.T) {
	dir := t.TempDir()
	in, out := filepath.Join(dir, "results.json"), filepath.Join(dir, "chart.svg")
	if err := os.WriteFile(in, []byte(`{"results": [
		{"tool": "loggia", "job": "pull-v1", "cost": {"wall": 1000}},
		{"tool": "loggia", "job": "pull-v1", "cost": {"wall": 2000}},
		{"tool": "loggia-release", "job": "pull-v1", "cost": {"wall": 9000}},
		{"tool": "zstd-pipe", "job": "pull-v1", "cost": {"wall": 3000}},
		{"tool": "loggia", "job": "publish-v1", "cost": {"wall": 1000}},
		{"link": "cloud", "program": "loggia", "job": "replicate from a far node", "cost": {"wall": 9000}},
		{"link": "cloud", "program": "s5cmd", "job": "download", "cost": {"wall": 1000}},
		{"link": "cloud", "program": "s5cmd", "job": "cat piped to pipe", "cost": {"wall": 3000}}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := run(out, []string{in}); err != nil {
		t.Fatal(err)
	}

	text, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	var svg struct {
		Texts []string `xml:"g>text"`
	}
	if err := xml.Unmarshal(text, &svg); err != nil {
		t.Fatal(err)
	}
	want := []string{"Debian images, beside zstd -1 piped to mc", "pull", "0.50",
		"40 ms round trip, random data, beside s5cmd", "replicate from a far node", "3.00"}
	if !slices.Equal(svg.Texts, want) {
		t.Errorf("the chart says %q, want %q", svg.Texts, want)
	}
	if run(out, nil) == nil {
		t.Error("a chart was drawn without results")
	}
}
