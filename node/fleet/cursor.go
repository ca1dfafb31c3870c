package fleet

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// topic is a part of the state that concerns agents. Equal topics have the same value for every host.
type topic interface {
	value(v *state.View) string
}

// release is the topic of what latest, a channel or a number resolves to for some hosts of a region.
type release struct {
	assignment state.HostAssignment
	region     gallery.RegionName
}

func (t release) value(v *state.View) string {
	if v.CheckDownloads() != nil {
		return "held"
	}
	row, err := t.assignment.Resolve(v, t.region)
	if err != nil {
		return string(gallery.KindOf(err))
	}
	text := fmt.Append(nil, row.Ref, v.RevocationUndone(row.Ref))
	if resumed := t.assignment.Resumed; resumed > 0 {
		text = fmt.Appendf(text, " resumed at %d", resumed)
	}
	if t.assignment.Held {
		text = append(text, " on hold"...)
	}
	for _, attached := range row.Disks {
		if disk := v.Disk(attached.Disk); disk != nil {
			text = fmt.Appendf(text, " %v=%s", attached.LUN, disk.Root)
		}
	}
	for _, signature := range v.Signatures(row.Ref) {
		text = fmt.Appendf(text, " %s", signature.ID)
	}
	return string(text)
}

// waves is the topic of whom a channel's rollout has reached. It makes requests compute their assignments again, and is not
// part of the cursor.
type waves struct {
	image   gallery.ImageRef
	channel gallery.ChannelName
}

func (t waves) value(v *state.View) string {
	if r := v.Rollout(t.image, t.channel); r.Active() {
		return fmt.Sprint(r.ID, r.State, r.Resumed, len(r.Waves), r.Waves[len(r.Waves)-1].Hosts)
	}
	return ""
}

// revocation is the topic of whether a version is revoked. Its value is empty for a version that never was, so that
// installing or pruning such a version leaves the cursor as it is.
type revocation struct{ version gallery.VersionRef }

// unknownVersion is the value for a version that does not exist. A deletion wakes the version's holders, because
// a watcher may not have run between it and the revocation before it.
const unknownVersion = "unknown"

func (t revocation) value(v *state.View) string {
	switch undone := v.RevocationUndone(t.version); {
	case v.Version(t.version) == nil:
		return unknownVersion
	case v.Revocation(t.version) != nil: // also in quarantine, since the host may already hold it
		return fmt.Sprintf("%s revoked", t.version)
	case undone > 0:
		return fmt.Sprintf("%s undone at %d", t.version, undone)
	}
	return ""
}

// holding is the topic of whether the content that a host holds is revoked. Nobody waits for it, since revocation covers
// its changes.
type holding struct {
	image gallery.ImageRef
	held  gallery.HeldVersion
}

func (t holding) value(v *state.View) string {
	if v.HeldRevoked(t.image, t.held) {
		return "revoked"
	}
	return ""
}

// resolveNames returns what each image of a report follows, or nil for a name that is outside the host's scope.
func resolveNames(v *state.View, host *gallery.Host, report *command.HostReport) []*state.Followed {
	names := make([]*state.Followed, len(report.Images))
	for i, image := range report.Images {
		if followed, ok := v.HostFollows(host, image.Follow); ok {
			names[i] = &followed
		}
	}
	return names
}

// topicsOf returns the topics of a report. Names outside the host's scope have none, so the cursor reveals nothing
// about them.
func topicsOf(v *state.View, host *gallery.Host, report *command.HostReport, names []*state.Followed) (all []topic) {
	for i, image := range report.Images {
		followed := names[i]
		if followed == nil {
			continue
		}
		if !image.Retired {
			all = append(all, release{v.Assign(host, *followed, report.Images), report.Agent.Region},
				waves{followed.Image, followed.Selector.Channel})
		}
		numbers := []string{image.Current, image.Target}
		for _, held := range image.Versions {
			numbers = append(numbers, held.Version)
		}
		numbers = slices.DeleteFunc(numbers, func(text string) bool { return text == "" })
		slices.Sort(numbers)
		for _, text := range slices.Compact(numbers) {
			if number, err := gallery.ParseVersion(text); err == nil {
				all = append(all, revocation{gallery.VersionRef{ImageRef: followed.Image, Version: number}})
			}
		}
	}
	return all
}

// observation is the value that a topic had in one state.
type observation struct {
	topic topic
	value string
}

const maxCachedValues = 4096

// valueCache holds the values of topics in one state.
type valueCache struct {
	mu     sync.Mutex
	index  uint64
	values map[topic]string
}

func (c *valueCache) of(v *state.View, t topic) string {
	index := v.Index()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.values == nil || c.index != index || len(c.values) >= maxCachedValues {
		c.index = index
		c.values = map[topic]string{}
	}
	value, ok := c.values[t]
	if !ok {
		value = t.value(v)
		c.values[t] = value
	}
	return value
}

// observe evaluates topics. It omits unknown versions, with which a host could otherwise create any number of groups.
func (c *valueCache) observe(v *state.View, topics []topic) (seen []observation) {
	for _, t := range topics {
		if value := c.of(v, t); value != unknownVersion {
			seen = append(seen, observation{t, value})
		}
	}
	return seen
}

// revokedIn returns the held versions that are revoked. It reads the names without topics through the request's own
// watch.
func (c *valueCache) revokedIn(v, own *state.View, host *gallery.Host, report *command.HostReport, names []*state.Followed,
	unlisted []v1.RevokedVersion) (revoked []v1.RevokedVersion) {
	for i, image := range report.Images {
		for _, held := range image.Versions {
			if names[i] != nil && c.of(v, holding{names[i].Image, held}) != "" ||
				names[i] == nil && own.HostHoldsRevoked(host, image.Follow, held) {
				revoked = append(revoked, v1.RevokedVersion{Follow: image.Follow, Version: held.Version, Root: held.Root})
			}
		}
	}
	for _, held := range unlisted { // without a watch, so they are noticed when the poll ends
		if v.HostHoldsRevoked(host, held.Follow, gallery.HeldVersion{Version: held.Version, Root: held.Root}) {
			revoked = append(revoked, held)
		}
	}
	return revoked
}

func cursorOf(host *gallery.Host, seen []observation, revoked []v1.RevokedVersion, matches map[string][]string) string {
	h := sha256.New()
	fmt.Fprintln(h, revoked)
	if len(matches) > 0 || host.Retry != 0 { // nodes of release 0.11.0 must compute the same cursor
		fmt.Fprintln(h, matches, host.Retry)
	}
	for _, address := range host.Addresses {
		fmt.Fprintln(h, address)
	}
	for _, scope := range host.Scope {
		fmt.Fprintln(h, scope, scope.Created.UnixNano())
	}
	for _, o := range seen {
		switch o.topic.(type) {
		case waves, listing:
		default:
			if o.value != "" {
				fmt.Fprintln(h, o.value)
			}
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}
