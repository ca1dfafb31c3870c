package agent

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// Matcher configures the images that a pattern matches, from the host's file.
type Matcher interface {
	// Match gets a valid image name. It fails if the image's objects could not be told from those of the others.
	Match(name string, others []Image) (Image, error)
}

var (
	errNoMatch = &gallery.Error{Kind: gallery.ErrNotFound,
		Message: "no image in this host's scope matches; check the gallery, the channel and the scope"}
)

// pattern is an entry that follows GALLERY/*/CHANNEL.
type pattern struct {
	Image
	matched bool  // the host follows at least one of its names
	err     error // why it does not follow them all, or errNoMatch
}

// follows reports whether the journal has a name of the pattern as followed. The caller holds the lock.
func (a *agent) follows(p Image, name string) bool {
	p.Image = name
	p.Name = name
	e := a.journal.Entries[p.Key()]
	return e != nil && !e.Retired
}

// namesOf returns the names that the cluster gave last. Until it has, they are those of the entries that the pattern
// has replaced in the file. The caller holds the lock.
func (a *agent) namesOf(p Image) []string {
	names, told := a.journal.Matches[p.Follow()]
	if !told {
		for _, key := range slices.Sorted(maps.Keys(a.journal.Entries)) {
			if name := key[strings.LastIndex(key, " ")+1:]; a.follows(p, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// noteMatches stores the names in a response. A node without a leader may be far behind, so it can only add names.
func (a *agent) noteMatches(result v1.AgentSyncResult) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if result.Matches != nil {
		matches := map[string][]string{}
		for _, p := range a.patterns {
			names := result.Matches[p.Follow()]
			names = slices.Clone(names[:min(len(names), v1.MaxSyncMatches)])
			if result.NoLeader {
				names = append(names, a.namesOf(p.Image)...)
			}
			slices.Sort(names)
			matches[p.Follow()] = slices.Compact(names)
		}
		a.journal.Matches = matches
	}
	if len(a.patterns) > 0 {
		select {
		case a.matchesNoted <- struct{}{}:
		default:
		}
	}
}

// expand returns the images to follow. The file's own come first, then those that the host follows already, so that a new
// name displaces none.
func (a *agent) expand() (images []Image, patterns []*pattern) {
	type match struct {
		*pattern
		name string
	}
	var old, added []match

	a.mu.Lock()
	for _, image := range a.Images {
		if image.Matcher == nil {
			images = append(images, image)
			continue
		}

		p := &pattern{Image: image}
		patterns = append(patterns, p)
		if names, told := a.journal.Matches[p.Follow()]; told && len(names) == 0 {
			p.err = errNoMatch
		}

		for _, name := range a.namesOf(image) {
			if a.follows(image, name) {
				old = append(old, match{p, name})
			} else {
				added = append(added, match{p, name})
			}
		}
	}
	a.mu.Unlock()

	for _, m := range append(old, added...) {
		if more, err := a.addMatch(images, m.Image, m.name); err != nil {
			m.err = cmp.Or(m.err, fmt.Errorf("cannot follow the image %.100q: %w", m.name, err))
		} else {
			images = more
			m.matched = true
		}
	}
	return images, patterns
}

// addMatch is the only place where a name from the cluster becomes part of the configuration.
func (a *agent) addMatch(images []Image, p Image, name string) ([]Image, error) {
	if _, err := gallery.ParseImageName(name); err != nil {
		return nil, err
	}
	p.Image = name
	p.Name = name
	same := func(i Image) bool { return i.DriverName == p.DriverName && strings.EqualFold(i.Follow(), p.Follow()) }
	if slices.ContainsFunc(images, same) {
		return images, nil
	}
	if len(images) >= v1.MaxReportImages {
		return nil, fmt.Errorf("a host follows at most %d names; narrow its scope, or list the images in the agent's file",
			v1.MaxReportImages)
	}
	if w := a.worker(p.Key()); w != nil && !w.retired {
		return append(images, w.Image), nil
	}
	image, err := p.Matcher.Match(name, images)
	return append(images, image), err
}

// patternReports describes the patterns that have failed, and then those without a name. The caller holds the lock.
func (a *agent) patternReports() []v1.ImageReport {
	var failed, empty []v1.ImageReport
	for _, p := range a.patterns {
		r := v1.ImageReport{Follow: p.Follow(), Driver: p.DriverName, LastError: errorText(p.err)}
		if p.err != nil && p.err != error(errNoMatch) {
			r.Error = r.LastError
			failed = append(failed, r)
		} else if !p.matched {
			empty = append(empty, r)
		}
	}
	return append(failed, empty...)
}
