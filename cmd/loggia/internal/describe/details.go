package describe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/internal/textinput"
)

// Labels fetches the names that a table shows in place of ids. Other formats keep the ids and need no request.
func Labels(ctx context.Context, ui *output.Printer, cl *client.Client,
	fetch func(context.Context, *client.Client) lookup.Names) lookup.Names {
	if !ui.PrintsTables() {
		return nil
	}
	return fetch(ctx, cl)
}

func GalleryDetails(g v1.Gallery) (t output.Table) {
	t.Detail("Gallery", g.Name)
	t.Detail("Description", g.Description)
	t.Detail("Home region", g.Location)
	if g.SoftDelete != nil && *g.SoftDelete {
		t.Detail("Soft delete", fmt.Sprintf("%dd", *cmp.Or(g.SoftDeleteDays, new(gallery.DefaultSoftDeleteDays))))
	} else if arm.IsResourceID(g.ID) {
		t.Detail("Soft delete", "off")
	}
	if g.MaxStale > 0 {
		t.Detail("Max stale", textinput.FormatDuration(time.Duration(g.MaxStale*float64(time.Second))))
	}
	t.Detail("Tags", output.OrNone(TagLines(g.Tags))...)
	t.Detail("Updated", printable.Time(g.Updated))
	t.Detail("Id", g.ID)
	return t
}

func DefinitionDetails(i v1.Image) (t output.Table) {
	if strings.HasPrefix(i.Name, "@") {
		t.Detail("Application", i.Gallery+"/"+i.Name)
		t.Detail("OS", i.OSType)
	} else {
		t.Detail("Image", i.Gallery+"/"+i.Name)
		t.Detail("OS", strings.Join([]string{i.OSType, i.OSState, i.HyperVGeneration, i.Architecture}, ", "))
		t.Detail("Publisher/offer/SKU", i.Publisher+"/"+i.Offer+"/"+i.SKU)
	}
	t.Detail("Description", i.Description)
	t.Detail("Home region", i.Location)
	t.Detail("Defaults", DefaultsText(i))
	t.Detail("End of life", endOfLifeText(i.EndOfLife))
	t.Detail("Tags", output.OrNone(TagLines(i.Tags))...)
	t.Detail("Updated", printable.Time(i.Updated))
	t.Detail("Id", i.ID)
	return t
}

// endOfLifeText uses UTC, as --end-of-life does.
func endOfLifeText(end *time.Time) string {
	if end == nil || end.IsZero() {
		return "none"
	}
	text := strings.TrimSuffix(end.UTC().Format(time.RFC3339), "T00:00:00Z")
	if end.Before(time.Now()) {
		text += " (reached)"
	}
	return text
}

func LastSegment(id string) string { return id[strings.LastIndexByte(id, '/')+1:] }

// TagLines returns KEY=VALUE for each tag, sorted by key.
func TagLines(tags map[string]string) (lines []string) {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		lines = append(lines, key+"="+tags[key])
	}
	return lines
}

// DefaultsText describes an image's defaults for a table, or returns "".
func DefaultsText(i v1.Image) string {
	var parts []string
	if len(i.DefaultRegions) > 0 {
		parts = append(parts, "regions "+TargetText(i.DefaultRegions))
	}
	if id := i.DefaultEncryptionSet; id != nil {
		parts = append(parts, "encryption set "+LastSegment(*id))
	}
	if i.RequireEncryption != nil && *i.RequireEncryption {
		parts = append(parts, "encryption required")
	}
	return strings.Join(parts, "; ")
}

func LimitTable(list ...v1.Limit) output.Table {
	t := output.Table{Head: []string{"FROM", "TO", "RATE", "SET", "BY"}}
	for _, l := range list {
		t.Add(LimitSide(l.From, l.FromNode), LimitSide(l.To, l.ToNode), l.Rate, printable.Time(l.Updated), printable.Dash(l.By))
	}
	return t
}

func LimitSide(region, node string) string {
	switch {
	case node != "":
		return "node " + node
	case region != "":
		return region
	}
	return "*"
}

func StoreStateText(s v1.Store) string {
	text := s.Label()
	if s.Unreachable {
		text = "unreachable"
	}
	if s.Draining {
		text += ", draining"
	}
	return text
}

// OwnerVariables returns the variables with which programs log in as the owner.
func OwnerVariables(b v1.Bootstrap) [][2]string {
	return [][2]string{{"LOGGIA_TENANT", b.Tenant}, {"LOGGIA_SUBSCRIPTION", b.Subscription},
		{"LOGGIA_CLIENT_ID", b.ClientID}, {"LOGGIA_CLIENT_SECRET", b.ClientSecret}}
}

// Kept says which removed replicas still have their data.
func Kept(names []string) string {
	const shown = 5
	text := strings.Join(names[:min(len(names), shown)], ", ")
	if len(names) > shown {
		text += fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return "keeps " + text + " until a remaining replica has been read back"
}
