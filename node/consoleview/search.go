package consoleview

import (
	"context"
	"slices"
	"strings"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/gallery"
)

// maxSearchWords bounds the work of one search.
const maxSearchWords = 10

// Search finds galleries, images and versions in all subscriptions, in that order. Each word must occur in the path,
// description or tags of a result or of its parents. A match hides its children, so "debian" lists no versions.
// Shared and community images follow the caller's own. Hosts come last.
func (s Views) Search(ctx context.Context, q console.Query) (console.Page[console.Match], error) {
	r := s.reader(ctx)
	words := strings.Fields(q.Search)
	if len(words) > maxSearchWords {
		return console.Page[console.Match]{}, &gallery.Error{Kind: gallery.ErrInvalid, Message: "the search must have at most 10 words"}
	}
	if len(words) == 0 {
		return paged([]console.Match{}, q.Page, same), nil
	}

	var found [3][]console.Match
	// visit returns the words that a resource does not match. It is a result if there are none.
	visit := func(words []string, m console.Match, texts ...string) []string {
		texts = append(texts, displayPath(m.Names), m.Description)
		left := slices.DeleteFunc(slices.Clone(words), func(word string) bool { return matches(word, m.Tags, texts...) })
		if len(left) == 0 {
			m.Tags = matchingTags(words, m.Tags)
			found[len(m.Names)-1] = append(found[len(m.Names)-1], m)
		}
		return left
	}

	for _, g := range r.view.Galleries("") {
		images := r.images(g)
		if len(images) == 0 && !r.readsGallery(g) {
			continue
		}
		if err := s.Reads.Fresh(ctx, g.Ref); err != nil {
			continue // its max_stale forbids reads on this node
		}

		sub := string(g.Ref.Subscription)
		name := string(g.Ref.Gallery)
		match := console.Match{Subscription: sub, Names: []string{name}}
		if r.readsGallery(g) {
			match.Description = g.Description
			match.Tags = g.Tags
		}
		inGallery := visit(words, match)
		if len(inGallery) == 0 {
			continue
		}

		for _, i := range images {
			inImage := visit(inGallery, console.Match{
				Subscription: sub,
				Names:        []string{name, imageName(i.Ref)},
				Description:  i.Description,
				Tags:         i.Tags,
			}, i.Identifier.Publisher, i.Identifier.Offer, i.Identifier.SKU)
			if len(inImage) == 0 {
				continue
			}
			for _, v := range r.versions(i) {
				names := []string{name, imageName(i.Ref), v.Ref.Version.String()}
				visit(inImage, console.Match{Subscription: sub, Names: names, Tags: v.Tags})
			}
		}
	}

	for _, i := range append(s.sharedImages(ctx, r, gallery.SharedDirect), s.sharedImages(ctx, r, gallery.SharedCommunity)...) {
		name := i.Ref.Gallery.String()
		id := i.Definition.Identifier
		inImage := visit(words, console.Match{Names: []string{name, i.Ref.Image}}, id.Publisher, id.Offer, id.SKU)
		if len(inImage) == 0 || slices.ContainsFunc(inImage, func(word string) bool { return !strings.ContainsAny(word, "0123456789") }) {
			continue // consumers see no tags, so only a number can match a version
		}
		versions, _ := s.Sharing.SharedVersions(ctx, i.Ref, resource.SharedQuery{}) // none if it was just unshared
		for _, v := range slices.Backward(versions) {
			visit(inImage, console.Match{Names: []string{name, i.Ref.Image, v.Ref.Version}})
		}
	}

	return paged(append(slices.Concat(found[:]...), r.searchHosts(words)...), q.Page, same), nil
}

// searchHosts matches names, labels and the host names that agents report.
func (r *reader) searchHosts(words []string) (out []console.Match) {
	for _, sub := range r.view.Subscriptions("") {
		if !r.readsHosts(sub.ID) {
			continue
		}
		for host := range r.view.Hosts(sub.ID) {
			m := console.Match{Subscription: string(sub.ID), Names: []string{host.Ref.Name}, Host: true}
			if status := r.view.HostStatus(host.Ref); status != nil {
				m.Description = status.Agent.Hostname
			}
			if !slices.ContainsFunc(words, func(word string) bool { return !matches(word, host.Labels, host.Ref.Name, m.Description) }) {
				m.Tags = matchingTags(words, host.Labels)
				out = append(out, m)
			}
		}
	}
	return out
}

func matchingTags(words []string, tags map[string]string) map[string]string {
	out := map[string]string{}
	for key, value := range tags {
		if slices.ContainsFunc(words, func(word string) bool { return matches(word, nil, key+"="+value) }) {
			out[key] = value
		}
	}
	return out
}
