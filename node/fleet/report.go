package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
)

// parseReport converts an agent's report. It truncates text, and refuses whatever else exceeds a limit.
func parseReport(in v1.AgentReport, defaultRegion gallery.RegionName) (*command.HostReport, error) {
	if in.Machine == "" || in.Session == "" {
		return nil, invalid("report", "machine and session are required")
	}
	images := slices.Concat(in.Images, in.RetiredImages)
	if len(images) > v1.MaxReportImages {
		return nil, invalid("report.images", "at most %d, got %d", v1.MaxReportImages, len(images))
	}
	region, err := gallery.ParseRegionName(cmp.Or(in.Region, string(defaultRegion)))
	if err != nil {
		return nil, invalid("report.region", "%.80q is not the name of a region", in.Region)
	}
	short := func(text string) string { return truncate(text, v1.MaxReportText) }
	out := &command.HostReport{Agent: gallery.HostAgent{Machine: short(in.Machine), Session: short(in.Session),
		Sequence: in.Sequence, Hostname: short(in.Hostname), Version: short(in.Agent), Platform: short(in.Platform),
		Region: region, Once: in.Once}}
	for n, i := range images {
		image := gallery.HostImage{Follow: truncate(i.Follow, gallery.MaxHostFollow), Driver: short(i.Driver),
			Current: short(i.Current), Target: short(i.Target), Error: truncate(i.Error, v1.MaxReportError),
			LastError: truncate(i.LastError, v1.MaxReportError), ErrorTime: i.ErrorTime.UTC().Truncate(time.Second),
			Retired: i.Retired || n >= len(in.Images)}
		for _, held := range i.Versions {
			image.Versions = append(image.Versions,
				gallery.HeldVersion{Version: short(held.Version), Root: short(held.Root), Withdrawn: held.Withdrawn})
		}
		out.Images = append(out.Images, image)
	}
	return out, out.Check()
}

func invalid(field, format string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: fmt.Sprintf(format, args...)}
}

// truncate returns valid UTF-8 of at most limit bytes.
func truncate(text string, limit int) string {
	if len(text) > limit {
		text = strings.Clone(text[:limit]) // releases the long original
	}
	return strings.ToValidUTF8(text, "")
}

// sameContent reports whether two reports differ at most in their session and sequence.
func sameContent(a, b *command.HostReport) bool {
	agent := a.Agent
	agent.Session, agent.Sequence = b.Agent.Session, b.Agent.Sequence
	return agent == b.Agent && slices.EqualFunc(a.Images, b.Images, func(x, y gallery.HostImage) bool {
		return x.Follow == y.Follow && x.Driver == y.Driver && x.Current == y.Current && x.Target == y.Target &&
			x.Error == y.Error && x.LastError == y.LastError && x.ErrorTime.Equal(y.ErrorTime) &&
			x.Retired == y.Retired && x.Source == y.Source && slices.Equal(x.Versions, y.Versions)
	})
}
