package input

import (
	"maps"
	"slices"
	"testing"

	"github.com/spf13/cobra"
)

func TestTagsKeepCommasAndQuotes(t *testing.T) {
	cmd := &cobra.Command{}
	AddTagFlags(cmd)
	if err := cmd.ParseFlags([]string{"--tag", "build=repo=images,ref=main", "--add-tag", `note="a", b`}); err != nil {
		t.Fatal(err)
	}
	got, err := InitialTags(cmd)
	if want := map[string]string{"build": "repo=images,ref=main", "note": `"a", b`}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestListsSplitOnlyBeforeAKey(t *testing.T) {
	cmd := &cobra.Command{}
	cmd.Flags().StringArray("label", []string{`site=Berlin, Mitte,rack=19"`, "ring=canary"}, "")
	got, err := Labels(cmd, "label")
	if want := map[string]string{"site": "Berlin, Mitte", "rack": `19"`, "ring": "canary"}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	if got, want := DataDisks([]string{"1=a,b=c.raw,2=d.raw"}), []string{"1=a,b=c.raw", "2=d.raw"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestQuotedTagIsRefused(t *testing.T) {
	if got, err := ParseTags([]string{`"site=Berlin, Mitte"`}); err == nil {
		t.Errorf("got %q", got)
	}
}
