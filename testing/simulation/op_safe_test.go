//go:build full

package simulation

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

const usedStays property = "retention never deletes a version that was used within --keep-used"

func init() {
	register(operation{"require encryption", 1, with((*sim).requireEncryption, func(g galleryState) bool { return g.name == "private" })})
	register(operation{"keep used versions", 1, with((*sim).keepUsed)})
}

// requireEncryption tries each way to add a plaintext version while the image refuses them.
func (s *sim) requireEncryption(g galleryState) {
	setRequired := func(required bool) bool {
		return s.write(request{by: g.owner.user, what: fmt.Sprintf("set required encryption of %s to %t", g, required),
			refused: s.writeLocks(g.id()), do: func(ctx context.Context, c *session) error {
				_, err := c.PatchImage(ctx, g.name, "os", v1.ImagePatch{RequireEncryption: &required}, client.Precondition{})
				return err
			}})
	}
	v := s.newVersion(g, "os", pick(s, s.regionNames()), s.newData())
	disk := s.upload(v.content, v1.UploadRequest{}, s.admission(v))
	if disk == "" || !setRequired(true) {
		return
	}
	s.must(g.owner.user, "write the image through ARM", arm(http.MethodPut, g.id()+"/images/os", galleriesAPI, object{"location": "a",
		"properties": object{"osType": "Linux", "osState": "Generalized", "hyperVGeneration": "V2", "architecture": "x64",
			"identifier": object{"publisher": "p", "offer": "o", "sku": "s"}}}))
	refuse := func(what string, v version, do call) {
		s.write(request{by: g.owner.user, what: what + " without encryption", refused: append(s.admission(v), gallery.ErrNotAllowed), do: do})
	}
	s.upload(v.content, v1.UploadRequest{}, append(s.admission(v), gallery.ErrNotAllowed))
	refuse("create "+v.String(), v, func(ctx context.Context, c *session) error {
		_, err := c.PutVersion(ctx, v1.Version{Gallery: v.gallery, Image: v.image, Name: v.name, Location: v.regions[0],
			Disks: []v1.Disk{{LUN: v.lun(), Disk: disk}}}, client.Precondition{})
		return err
	})
	if old, ok := some(s, g.holds("os"), version.softDeleted, func(v version) bool { return !v.encrypted }); ok {
		refuse("restore "+old.String(), old, func(ctx context.Context, c *session) error {
			_, err := c.RestoreVersion(ctx, old.gallery, old.image, old.name)
			return err
		})
	}
	v.encrypted = true
	s.publishVersion(v)
	setRequired(false)
}

// keepUsed publishes three versions, and pulls the middle one from a node that then cannot report the download, and
// may restart. Retention must spare that version, and delete the unused one.
func (s *sim) keepUsed(g galleryState) {
	s.awaitCalm()
	m := s.nodeIn()
	var made []version
	for range 3 {
		v := s.newVersion(g, "os", m.region, s.newData())
		v.regions = v.regions[:1]
		if s.publishVersion(v); s.model[v.id] == nil {
			return
		}
		made = append(made, v)
	}
	unused, used := made[0], made[1]
	downloads := func(ctx context.Context, c *session, want int64) error {
		found, err := c.Version(ctx, used.gallery, used.image, used.name, "")
		if err == nil && found.DownloadCount != want {
			err = fmt.Errorf("%d downloads, want %d", found.DownloadCount, want)
		}
		return err
	}
	s.eventually(agreed, g.owner.user, m, "read the new version", func(ctx context.Context, c *session) error { return downloads(ctx, c, 0) })
	<-time.After(5 * time.Second) // a node that lacks changes which its store's catalog has would hold downloads
	heal := s.partition(m)
	<-time.After(30 * time.Second)
	if err := s.attempt(s.ownPull(used), used.content, m); err != nil {
		s.violate(identical, "pull of %s at %s: %v", used, m.name, err)
	}
	restart := s.rand.IntN(3)
	if end := []func(*machine){nil, s.stop, s.kill}[restart]; end != nil {
		s.note("FAULT: %s restarts", m.name)
		end(m)
		s.start(m)
		s.disconnect()
	}
	policy := v1.RetentionPolicy{MaxVersions: 1, KeepUsedSeconds: 3600}
	s.eventually(documented, g.owner.user, s.beside(m, 0), "set a policy", func(ctx context.Context, c *session) error {
		got, err := c.PutRetention(ctx, g.name, "os", policy)
		if slices.ContainsFunc(got.Versions, func(d v1.RetentionDecision) bool { return d.Version == used.name && d.Action != "keep" }) {
			s.violate(usedStays, "the preview does not keep %s: %+v", used, got.Versions)
		}
		return err
	})
	<-time.After(retentionPass)
	heal()
	<-time.After(retentionPass)
	s.endRetention(g)
	if v, ok := s.model[used.id].(version); !ok || v.deleted {
		s.violate(usedStays, "retention deleted %s after its download", used)
	}
	if v, ok := s.model[unused.id].(version); ok && !v.deleted && len(s.deleteLocks(v.id)) == 0 && !s.expiryHeld() {
		s.violate(documented, "retention kept %s, which was never downloaded", unused)
	}
	if crashed := restart == 2; !crashed { // a crash keeps the time of the download, but may lose the count
		s.eventually(logged, g.owner.user, s.nodeIn(), "count one download", func(ctx context.Context, c *session) error { return downloads(ctx, c, 1) })
	}
}

// expiryHeld reports whether retention is on hold, as it stays after a sole node's restore or clock jump.
func (s *sim) expiryHeld() (held bool) {
	s.must(s.operator, "look for a hold on expiry", func(ctx context.Context, c *session) error {
		status, err := c.Status(ctx)
		held = slices.ContainsFunc(status.Problems, func(p v1.Problem) bool { return p.Check == "expiry" })
		return err
	})
	return held
}
