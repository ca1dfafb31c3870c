package fleet

import (
	"fmt"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// listing is the topic of the images of a gallery that have a channel, or a latest version. The cursor has only those in
// the host's scope.
type listing struct {
	gallery  gallery.GalleryRef
	channel  gallery.ChannelName // empty for latest
	audience state.Audience
}

func (t listing) value(v *state.View) string { return fmt.Sprint(t.names(v)) }

func (t listing) names(v *state.View) (names []gallery.ImageName) {
	for _, image := range v.Images(t.gallery) {
		if t.channel == "" {
			if _, err := v.Resolve(image.Ref, gallery.Selector{}, "", t.audience); err != nil {
				continue
			}
		} else if v.Channel(image.Ref, t.channel) == nil {
			continue
		}
		names = append(names, image.Ref.Image)
	}
	return names
}

// matchesOf returns v1.AgentSyncResult.Matches and its topics. It finds the galleries through the request's own watch.
func matchesOf(v, own *state.View, host *gallery.Host, report v1.AgentReport) (map[string][]string, []topic) {
	var topics []topic
	matches := map[string][]string{}
	for _, pattern := range report.Patterns {
		matches[pattern] = []string{}
		galleryName, image, last := gallery.SplitFollow(pattern)
		selector, err := gallery.ParseSelector(last)
		if err != nil || selector.Number != nil || !patternInScope(own, host, galleryName, image) {
			continue
		}
		g, audience := own.HostGallery(host.Ref.Subscription, galleryName)
		t := listing{g.Ref, selector.Channel, audience}
		topics = append(topics, t)
		for _, name := range t.names(v) {
			follow := galleryName + "/" + string(name) + "/" + last
			fits := len(matches[pattern]) < v1.MaxSyncMatches-v1.MaxReportImages ||
				slices.ContainsFunc(report.Images, func(i v1.ImageReport) bool { return strings.EqualFold(i.Follow, follow) })
			if fits && v.HostReads(host, galleryName, name) {
				matches[pattern] = append(matches[pattern], string(name))
			}
		}
	}
	return matches, topics
}

// patternInScope reports whether a name is a pattern for a gallery of which the host may read something.
func patternInScope(v *state.View, host *gallery.Host, galleryName string, image gallery.ImageName) bool {
	return image == "*" && slices.ContainsFunc(host.Scope, func(s gallery.HostScope) bool {
		return strings.EqualFold(s.Gallery, galleryName) && v.HostGrant(host.Ref.Subscription, s) != ""
	})
}
