package state

import (
	"iter"
	"strings"

	"loggia/gallery"
)

var (
	hosts = &table[gallery.Host]{
		name: "host",
		key:  func(h *gallery.Host) []byte { return hostKey(h.Ref) },
		indexes: []index[gallery.Host]{one("hostID", true, func(h *gallery.Host) []byte { return key(h.ID) }),
			{"pinned", false, pinnedKeys}},
	}
	hostStatuses = &table[gallery.HostStatus]{name: "hostStatus",
		key:     func(s *gallery.HostStatus) []byte { return hostKey(s.Host) },
		indexes: []index[gallery.HostStatus]{{"follows", false, followedKeys}}}
)

func hostKey(r gallery.HostRef) []byte { return key(string(r.Subscription), r.Name) }

// followedKey identifies an image as the hosts of a subscription name it. A shared name is the same in all subscriptions.
func followedKey(sub gallery.SubscriptionID, galleryName string, image gallery.ImageName) []byte {
	if _, shared := gallery.ParseSharedName(galleryName); shared {
		sub = ""
	}
	return key(string(sub), strings.ToLower(galleryName), string(image.Fold()))
}

func followedKeys(s *gallery.HostStatus) (keys [][]byte) {
	seen := map[string]bool{}
	for _, report := range s.Images {
		g, image, _ := gallery.SplitFollow(report.Follow)
		if k := followedKey(s.Host.Subscription, g, image); !seen[string(k)] && !strings.Contains(report.Follow, "\x00") {
			seen[string(k)] = true
			keys = append(keys, k)
		}
	}
	return keys
}

// Host returns one host.
func (v *View) Host(ref gallery.HostRef) *gallery.Host { return find(v, hosts, hostKey(ref)) }

// HostByID returns the host with an id.
func (v *View) HostByID(id gallery.HostID) *gallery.Host { return findBy(v, hosts, "hostID", key(id)) }

// Hosts yields the hosts of a subscription by name, or those of all subscriptions if sub is empty.
func (v *View) Hosts(sub gallery.SubscriptionID) iter.Seq[*gallery.Host] {
	var prefix []byte
	if sub != "" {
		prefix = key(sub)
	}
	return seek(v, hosts, prefix, prefix)
}

// HostCount counts the hosts of a subscription.
func (v *View) HostCount(sub gallery.SubscriptionID) int { return v.rowsIn(key(tallyHosts, sub), "") }

// HostStatus returns the status of a host, or nil if it has never made contact.
func (v *View) HostStatus(ref gallery.HostRef) *gallery.HostStatus {
	return find(v, hostStatuses, hostKey(ref))
}
