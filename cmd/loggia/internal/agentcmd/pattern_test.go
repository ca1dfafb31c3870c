package agentcmd

import (
	"strings"
	"testing"

	"loggia/agent"
)

const everyImage = "  - follow: g/*/stable\n    proxmox: {storage: local}\n"

func TestPatternTakesItsSettingsFromTheFile(t *testing.T) {
	o, _, err := loadText(t, []byte(valid+"    window: always\n"+everyImage+"    keep: 2\nwindow: 01:00-05:00\n"))
	if err != nil {
		t.Fatal(err)
	}
	night, _ := agent.ParseWindow("01:00-05:00")
	image, err := o.Images[1].Matcher.Match("os_1", nil)
	if err != nil || image.Follow() != "g/os_1/stable" || image.Keep != 2 || image.Window != night || o.Images[0].Window == night {
		t.Fatalf("got %+v, %v", image, err)
	}
	if _, err := o.Images[1].Matcher.Match("os.1", []agent.Image{image}); err == nil {
		t.Error("two images got one template name")
	}
}

func TestInvalidPatternsAndWindows(t *testing.T) {
	for text, want := range map[string]string{
		everyImage + "    name: os\n":       "would name every image",
		everyImage + "    signed_as: g/i\n": "must be GALLERY/*",
		everyImage + everyImage:             "like an earlier entry",
		"  - follow: g/os-*/stable\n":       "whole name",
		"  - follow: g/*/*\n":               "whole name",
		"window:\n":                         "24-hour clock",
		"    window:\n":                     "24-hour clock",
		"window: 01:00-01:00\n":             "24-hour clock",
		"window: 01:00-05:00 UTC\n":         "24-hour clock",
		everyImage + "    window: 1-5\n":    "24-hour clock",
	} {
		if _, _, err := loadText(t, []byte(valid+text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
