package pull

import (
	"bytes"
	"os"
	"testing"

	"loggia/diskformat"
	"loggia/transfer/serve/servetest"
)

// Whatever a spare holds, the output is that of a first pull, and the matching data is not written again.
func TestSpare(t *testing.T) {
	published := sparseRig(t)
	for _, output := range []diskformat.Output{diskformat.OutputRaw, diskformat.OutputVHD} {
		g := published.sub(t)
		o := g.layout(output)
		o.Progress = nil
		if output == diskformat.OutputRaw {
			o.Layout = nil
		}
		must(Run(t.Context(), newNode(g.g, g.d), o))
		want := must(os.ReadFile(g.out))

		half := len(want) / 2
		for name, content := range map[string][]byte{
			"longer":  append(bytes.Clone(want[:half]), bytes.Repeat([]byte{7}, len(want))...),
			"shorter": append(bytes.Clone(want[:half]), bytes.Repeat([]byte{7}, 999)...),
		} {
			o.Spare, o.Seed = g.out+".spare", servetest.Disk(bytes.Clone(g.disk))
			if err := os.WriteFile(o.Spare, content, 0o600); err != nil {
				t.Fatal(err)
			}
			spare := must(os.Open(o.Spare))
			before := must(spare.Stat())
			spare.Close()
			p := must(Run(t.Context(), newNode(g.g, g.d), o))
			if !bytes.Equal(must(os.ReadFile(g.out)), want) || !os.SameFile(before, must(os.Stat(g.out))) {
				t.Errorf("%s, %s: the output is wrong, or not the spare", output, name)
			}
			if p.Resumed < p.Total/2 || p.Wire > 0 {
				t.Errorf("%s, %s: %+v", output, name, p)
			}
		}
	}
}
