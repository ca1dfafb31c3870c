package main

import (
	"strconv"
	"strings"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/gallery"
	"loggia/internal/textinput"
)

// names splits gallery/image/version into exactly n parts.
func names(arg string, n int) ([]string, error) {
	form := strings.Join([]string{"GALLERY", "IMAGE", "VERSION"}[:n], "/")
	p := strings.Split(arg, "/")
	if len(p) != n {
		return nil, clierr.Usagef("%q: must be %s", arg, form)
	}
	for _, s := range p {
		if s == "" {
			return nil, clierr.Usagef("%q: must be %s with no empty part", arg, form)
		}
	}
	return p, nil
}

// targets parses the values of --regions, such as a,b=2,c=1=Premium_LRS.
func targets(list []string) ([]v1.TargetRegion, error) {
	var out []v1.TargetRegion
	for _, item := range list {
		p := strings.Split(item, "=")
		t := v1.TargetRegion{Name: p[0]}
		if len(p) > 3 || p[0] == "" {
			return nil, clierr.Usagef("--regions: %q: must be REGION[=COUNT[=CLASS]]", item)
		}
		if len(p) > 1 {
			n, err := strconv.Atoi(p[1])
			if err != nil || n < 1 || n > 100 {
				return nil, clierr.Usagef("--regions: %q: must be REGION[=COUNT[=CLASS]], with a replica count of 1 to 100", item)
			}
			t.ReplicaCount = n
		}
		if len(p) > 2 {
			t.StorageClass = string(textinput.Choice(p[2], gallery.StandardLRS, gallery.StandardZRS, gallery.PremiumLRS))
		}
		out = append(out, t)
	}
	return out, nil
}
