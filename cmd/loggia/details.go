package main

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
	"loggia/gallery"
	"loggia/internal/textinput"
)

func galleryDetails(g v1.Gallery) (t table) {
	t.detail("Gallery", g.Name)
	t.detail("Description", g.Description)
	t.detail("Home region", g.Location)
	if g.SoftDelete != nil && *g.SoftDelete {
		t.detail("Soft delete", fmt.Sprintf("%dd", *cmp.Or(g.SoftDeleteDays, new(gallery.DefaultSoftDeleteDays))))
	} else if isResourceID(g.ID) {
		t.detail("Soft delete", "off")
	}
	if g.MaxStale > 0 {
		t.detail("Max stale", textinput.FormatDuration(time.Duration(g.MaxStale*float64(time.Second))))
	}
	t.detail("Tags", orNone(tagLines(g.Tags))...)
	t.detail("Updated", display.Time(g.Updated))
	t.detail("Id", g.ID)
	return t
}

func definitionDetails(i v1.Image) (t table) {
	if strings.HasPrefix(i.Name, "@") {
		t.detail("Application", i.Gallery+"/"+i.Name)
		t.detail("OS", i.OSType)
	} else {
		t.detail("Image", i.Gallery+"/"+i.Name)
		t.detail("OS", strings.Join([]string{i.OSType, i.OSState, i.HyperVGeneration, i.Architecture}, ", "))
		t.detail("Publisher/offer/SKU", i.Publisher+"/"+i.Offer+"/"+i.SKU)
	}
	t.detail("Description", i.Description)
	t.detail("Home region", i.Location)
	t.detail("Defaults", defaultsText(i))
	t.detail("End of life", endOfLifeText(i.EndOfLife))
	t.detail("Tags", orNone(tagLines(i.Tags))...)
	t.detail("Updated", display.Time(i.Updated))
	t.detail("Id", i.ID)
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

func orNone(lines []string) []string {
	if len(lines) == 0 {
		return []string{"none"}
	}
	return lines
}

func lastSegment(id string) string { return id[strings.LastIndexByte(id, '/')+1:] }
