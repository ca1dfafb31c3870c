package service_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/service"
	"loggia/testing/harness/memservice"
)

var inheriting = resource.Write{UseDefaults: true, Inherit: true}

// lineage is an image with an encryption set at hand. Its callers are in north.
type lineage struct {
	*memservice.Cluster
	image gallery.Image
	set   gallery.EncryptionSetRef
}

func newLineage(t *testing.T) lineage {
	l := lineage{Cluster: memservice.New(t)}
	l.image = l.AddImage()
	group := gallery.GroupRef{Subscription: memservice.Subscription, Group: gallery.DefaultGroup}
	l.set = gallery.EncryptionSetRef{GroupRef: group, Name: "key"}
	l.Must(l.Encryption.UpdateEncryptionSet(l.Operator, l.set, resource.Write{}, func(s *gallery.EncryptionSet) error {
		s.Location, s.KeyURL = "north", "https://vault.example/keys/key"
		return nil
	}))
	return l
}

func (l lineage) ref(major int) gallery.VersionRef {
	return gallery.VersionRef{ImageRef: l.image.Ref, Version: gallery.Version{Major: uint32(major)}}
}

// put creates an import from words such as "south north=2 key excluded revoked". The first region is the home.
func (l lineage) put(ctx context.Context, major int, w resource.Write, words string) (resource.Version, error) {
	if strings.Contains(words, "revoked") {
		w.Revoked = "broken"
	}
	return l.Galleries.UpdateVersion(ctx, l.ref(major), w, func(v *gallery.ImageVersion) error {
		v.Imports = []gallery.DiskImport{{LUN: gallery.LUNOS, Import: gallery.Import{URI: "https://images.example/disk"}}}
		for word := range strings.FieldsSeq(words) {
			switch name, count, _ := strings.Cut(word, "="); name {
			case "revoked":
			case "key":
				v.Encryption = []gallery.DiskEncryption{{LUN: gallery.LUNOS, Set: l.set}}
			case "excluded":
				v.Publishing.ExcludeFromLatest = true
			default:
				target := gallery.TargetRegion{Region: gallery.RegionName(name)}
				_, _ = fmt.Sscan(count, &target.ReplicaCount) // it may be absent
				v.Publishing.TargetRegions = append(v.Publishing.TargetRegions, target)
				v.Location = v.Publishing.TargetRegions[0].Region
			}
		}
		return nil
	})
}

func placementOf(v gallery.ImageVersion) string {
	text := "home " + string(v.Location) + ":"
	for _, t := range v.Publishing.Targets() {
		text += fmt.Sprintf(" %s=%d", t.Region, t.ReplicaCount)
	}
	if v.Encrypted() {
		text += " key"
	}
	return text
}

func TestNewVersionInherits(t *testing.T) {
	const local, both = "home north: north=1", "home north: south=1 north=1"
	restrictSouth := func(l lineage) { l.Apply(&command.RegionRestrict{Region: "south", Restricted: true}) }
	drainSouth := func(l lineage) {
		for _, s := range l.Machine.View().Stores("south") {
			l.Apply(&command.StoreDrain{ID: s.ID})
		}
	}
	defaultNorth := func(l lineage) {
		l.Must(l.Galleries.UpdateImage(l.Operator, l.image.Ref, resource.Write{}, func(i *gallery.Image) error {
			i.Defaults.Regions = []gallery.DefaultRegion{{Region: "north"}}
			return nil
		}))
	}
	for name, c := range map[string]struct {
		earlier []string
		then    func(lineage)
		write   resource.Write
		named   string
		want    string
	}{
		"first version":      {nil, nil, inheriting, "", local},
		"newest release":     {[]string{"north", "south=2 north key"}, nil, inheriting, "", "home north: south=2 north=1 key"},
		"elsewhere":          {[]string{"south"}, nil, inheriting, "", "home south: south=1"},
		"past a test build":  {[]string{"south north", "north key excluded"}, nil, inheriting, "", both},
		"only test builds":   {[]string{"north excluded", "south north key excluded"}, nil, inheriting, "", both + " key"},
		"revoked and plain":  {[]string{"south north key", "north revoked"}, nil, inheriting, "", both + " key"},
		"revoked, encrypted": {[]string{"north", "south key revoked"}, nil, inheriting, "", local + " key"},
		"only revoked":       {[]string{"south north key revoked"}, nil, inheriting, "", both + " key"},
		"plain on purpose":   {[]string{"north key", "north"}, nil, inheriting, "", local},
		"named regions":      {[]string{"south north key"}, nil, inheriting, "north", local + " key"},
		"default regions":    {[]string{"south north key"}, defaultNorth, inheriting, "", local + " key"},
		"restricted":         {[]string{"south north key"}, restrictSouth, inheriting, "", local + " key"},
		"all restricted":     {[]string{"south key"}, restrictSouth, inheriting, "", local + " key"},
		"draining":           {[]string{"south north"}, drainSouth, inheriting, "", local},
		"no defaults":        {[]string{"south north key"}, nil, resource.Write{Inherit: true}, "", local},
		"an earlier client":  {[]string{"south north key"}, nil, resource.Write{UseDefaults: true}, "", local},
		"a request of ARM":   {[]string{"south north key"}, nil, resource.Write{}, "", local},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLineage(t)
			for i, words := range c.earlier {
				l.Must(l.put(l.Operator, i+1, resource.Write{}, words))
			}
			if c.then != nil {
				c.then(l)
			}
			v, err := l.put(l.As("", "Image Publisher", l.image.Scope()), 9, c.write, c.named)
			if got := placementOf(v.ImageVersion); err != nil || got != c.want {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

func TestOnlyTheInheritedSetNeedsNoRole(t *testing.T) {
	l := newLineage(t)
	publisher := l.As("", "Image Publisher", l.image.Scope())
	l.Must(l.put(l.Operator, 1, resource.Write{}, "north key"))
	l.Must(l.put(publisher, 2, resource.Write{}, "north key"))
	l.Must(l.put(l.Operator, 3, resource.Write{}, "north"))
	if _, err := l.put(publisher, 4, resource.Write{}, "north key"); gallery.KindOf(err) != gallery.ErrForbidden {
		t.Errorf("a set that the image has left: %v", err)
	}
}

// reachesOnly is a cluster in which one node is up.
type reachesOnly struct {
	service.Consensus
	node gallery.NodeID
}

func (r reachesOnly) Reaches(id gallery.NodeID) bool { return id == r.node }

func TestInheritedHomeIsOnline(t *testing.T) {
	l := newLineage(t)
	l.Must(l.put(l.Operator, 1, resource.Write{}, "north south"))
	s := service.New(service.Options{State: l.Machine, Cluster: reachesOnly{node: l.Machine.View().Nodes("south")[0].ID}})
	plan, err := s.Galleries.PlanVersion(l.Operator, l.ref(2), inheriting, func(*gallery.ImageVersion) error { return nil })
	if got := placementOf(plan.ImageVersion); err != nil || got != "home south: north=1 south=1" || plan.RegionsFrom != "1.0.0" {
		t.Errorf("got %q from %q, %v", got, plan.RegionsFrom, err)
	}
}
