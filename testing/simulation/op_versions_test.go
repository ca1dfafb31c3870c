//go:build full

package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
)

func init() {
	register(
		operation{"publish", 22, with((*sim).publish)},
		operation{"pull", 10, with(func(s *sim, v version) { s.readIf(!v.deleted, s.ownPull(v), v.content) })},
		operation{"delete", 9, with((*sim).deleteVersion, version.live)},
		operation{"restore a version", 4, with((*sim).restoreVersion, version.softDeleted)},
		operation{"purge", 2, with((*sim).purge, version.softDeleted)},
		operation{"switch soft delete", 3, with((*sim).switchSoftDelete)},
	)
}

// Each gallery has an image definition and an application. Only the gallery "public" is ever shared.
var definitions = []string{"os", "@app"}

type galleryState struct {
	owner        *tenant
	name         string
	softDelete   bool
	sharedAs     string // the name by which the other tenant can read it, if any
	lastSharedAs string
}

func (g galleryState) id() string     { return g.owner.group("images") + compute + "/galleries/" + g.name }
func (g galleryState) String() string { return g.owner.name + ":" + g.name }
func (galleryState) check(*sim)       {} // checkNodesAgree lists its versions

func (g galleryState) holds(image string) func(version) bool {
	return func(v version) bool { return v.galleryID == g.id() && v.image == image }
}

func (s *sim) createGalleries(t *tenant) {
	for _, name := range []string{"private", "public"} {
		g := galleryState{owner: t, name: name, softDelete: s.oneIn(2)}
		s.must(t.user, "create gallery "+name, arm(http.MethodPut, g.id(), galleriesAPI,
			object{"location": "a", "properties": object{"softDeletePolicy": object{"isSoftDeleteEnabled": g.softDelete}}}))
		s.must(t.user, "create its definitions", func(ctx context.Context, c *session) error {
			_, err := c.PutImage(ctx, v1.Image{Gallery: name, Name: "os", OSType: "Linux", OSState: "Generalized",
				HyperVGeneration: "V2", Architecture: "x64", Publisher: "p", Offer: "o", SKU: "s"}, client.Precondition{})
			_, e := c.PutImage(ctx, v1.Image{Gallery: name, Name: "@app", OSType: "Linux"}, client.Precondition{})
			return errors.Join(err, e)
		})
		s.model[g.id()] = g
	}
}

// version is an image or application version, live or soft-deleted.
type version struct {
	content
	galleryID, gallery, image, name string
	location                        string // its first home, against whose quota it counts also after a drain
	encrypted, deleted              bool
	deletions                       int
	unproven                        bool      // its rollout has not completed, so a channel falls back to it last
	named, restored                 time.Time // just before its publish, and before its last restore
}

func (v version) String() string {
	return v.owner.name + ":" + v.gallery + "/" + v.image + "/" + v.name
}
func (v version) live() bool        { return !v.deleted }
func (v version) softDeleted() bool { return v.deleted }
func (v version) copyable() bool    { return v.intact() && !v.encrypted && v.image == "os" }

func (v version) lun() int {
	if v.image == "os" {
		return gallery.LUNOS
	}
	return gallery.LUNPackage
}

func (v version) check(s *sim) {
	for _, region := range v.regions {
		if v.live() {
			s.read(s.ownPull(v), v.content, region)
		}
	}
}

func (s *sim) galleryOf(v version) galleryState { return s.model[v.galleryID].(galleryState) }

// newVersion chooses a name, and target regions that begin with home.
func (s *sim) newVersion(g galleryState, image, home string, data []byte) version {
	v := version{galleryID: g.id(), gallery: g.name, image: image, name: s.name("1.0."), location: home, named: time.Now()}
	definition := map[string]string{"os": "/images/os", "@app": "/applications/app"}[image]
	v.content = content{owner: g.owner, id: g.id() + definition + "/versions/" + v.name, data: data, regions: []string{home}}
	for _, region := range s.regionNames() {
		if region != home && s.oneIn(2) {
			v.regions = append(v.regions, region)
		}
	}
	return v
}

// newData returns a sparse disk of 1 MiB. Most share chunks with an existing version, which may be another tenant's.
func (s *sim) newData() []byte {
	data := make([]byte, 1<<20)
	if base, ok := some[version](s); ok && !s.oneIn(3) {
		if copy(data, base.data); s.oneIn(3) {
			return data
		}
	}
	part := data[s.rand.IntN(8)<<17:]
	copy(part, servetest.Mixed(s.rand, 128<<10))
	copy(part, servetest.Solid(s.rand, 24<<10)) // makes it unique
	return data
}

// upload stores a disk in its home region, and returns its id or "" if it was refused.
func (s *sim) upload(c content, r v1.UploadRequest, refused refusals) (disk string) {
	r.Size, r.Target, r.ID = int64(len(c.data)), c.id, uuid.NewString()
	next := func(_ context.Context, fresh bool) (v1.UploadRequest, error) {
		if fresh {
			r.ID = uuid.NewString()
		}
		return r, nil
	}
	s.write(request{by: c.owner.user, what: "upload " + path.Base(c.id), region: c.regions[0], refused: refused,
		do: func(ctx context.Context, session *session) error {
			options := publish.Options{Pool: uploadBuffers(), Workers: 1, InFlight: 1, Batch: 2 << 20, TempDir: s.dir}
			u, _, err := session.PublishDisk(ctx, next, servetest.Disk(c.data), options, func(string) {})
			if err == nil {
				disk = u.Disk
			}
			return err
		}})
	return disk
}

func uploadBuffers() *buffer.Pool { return buffer.New(32 << 20) }

// admission returns the reasons to refuse a new version.
func (s *sim) admission(v version) refusals {
	return s.writeLocks(v.id).when(s.overQuota(v), gallery.ErrQuota)
}

func (s *sim) publish(g galleryState) {
	v := s.newVersion(g, pick(s, []string{"os", "os", "@app"}), pick(s, s.regionNames()), s.newData())
	v.encrypted = g.name == "private" && v.image == "os" && s.oneIn(2)
	s.publishVersion(v)
}

func (s *sim) publishVersion(v version) {
	body := v1.Version{Gallery: v.gallery, Image: v.image, Name: v.name, Location: v.regions[0]}
	var upload v1.UploadRequest
	if v.encrypted {
		upload.EncryptionSet, body.EncryptionSet = v.owner.encryptionSet(), v.owner.encryptionSet()
	}
	if v.image != "os" {
		upload.Kind, body.App = string(gallery.ContentBlob), &v1.App{Install: "true", Remove: "true"}
	}
	disk := s.upload(v.content, upload, s.admission(v))
	if disk == "" {
		return
	}
	body.Disks = []v1.Disk{{LUN: v.lun(), Disk: disk}}
	for _, region := range v.regions {
		body.TargetRegions = append(body.TargetRegions, v1.TargetRegion{Name: region})
	}
	if s.write(request{by: v.owner.user, what: fmt.Sprintf("create %s in %v, encrypted=%t", v, v.regions, v.encrypted),
		refused: s.admission(v), do: func(ctx context.Context, c *session) error {
			_, err := c.PutVersion(ctx, body, client.Precondition{})
			return err
		}}) {
		s.model[v.id] = v
	}
}

func (s *sim) ownPull(v version) reader { return s.pullOf(v, v.owner.user, v.gallery) }

// pullOf pulls a version as the CLI does. galleryName is the name by which the user knows the gallery.
func (s *sim) pullOf(v version, by *user, galleryName string) reader {
	return reader{by: by, what: fmt.Sprintf("pull %s from %.14s", v, galleryName),
		get: func(ctx context.Context, c *session) ([]byte, error) {
			disk := c.Disk(galleryName, v.image, v.name, v.lun())
			found, err := c.Version(ctx, galleryName, v.image, v.name, "")
			if isRefusal(err) { // the data route must refuse too
				tree, err := disk.Tree(ctx)
				if err != nil {
					return nil, err
				}
				_ = tree.Close()
				found, err = c.Version(ctx, galleryName, v.image, v.name, "")
				if isRefusal(err) {
					s.violate(private, "%s got the manifest of %s", by.name, v)
				}
			}
			if err != nil {
				return nil, err
			}
			root, err := digest.Parse(found.Disks[0].Root)
			s.require(err)
			out := filepath.Join(s.dir, "pulled")
			defer os.Remove(out)
			if _, err := pull.Run(ctx, disk, pull.Options{Root: root, Out: out, NoSync: true, TempDir: s.dir, InFlight: 1, Workers: 1}); err != nil {
				return nil, err
			}
			return os.ReadFile(out)
		}}
}

func (s *sim) deleteVersion(v version) {
	onChannel, predictable := s.channelNeeds(v, 1)
	if !predictable {
		return
	}
	if s.write(request{by: v.owner.user, what: "delete " + v.String(), repeated: gallery.ErrNotFound,
		refused: s.deleteLocks(v.id).when(onChannel, gallery.ErrInUse),
		do: func(ctx context.Context, c *session) error {
			return c.DeleteVersion(ctx, v.gallery, v.image, v.name, client.Precondition{})
		}}) {
		s.markDeleted(v)
		s.deny(s.ownPull(v), v.content, true)
	}
}

func (s *sim) markDeleted(v version) {
	v.deleted, v.deletions = true, v.deletions+1
	if s.model[v.id] = v; !s.galleryOf(v).softDelete {
		s.remove(v)
	}
}

func (s *sim) restoreVersion(v version) {
	v.restored = time.Now()
	if s.write(request{by: v.owner.user, what: "restore " + v.String(), refused: s.writeLocks(v.id), repeated: gallery.ErrNotFound,
		do: func(ctx context.Context, c *session) error {
			_, err := c.RestoreVersion(ctx, v.gallery, v.image, v.name)
			return err
		}}) {
		v.deleted = false
		s.model[v.id] = v
		v.check(s)
	}
}

func (s *sim) purge(v version) {
	if s.write(request{by: v.owner.user, what: "purge " + v.String(), refused: s.deleteLocks(v.id), repeated: gallery.ErrNotFound,
		do: func(ctx context.Context, c *session) error { return c.PurgeVersion(ctx, v.gallery, v.image, v.name) }}) {
		s.remove(v)
	}
}

func (s *sim) switchSoftDelete(g galleryState) {
	g.softDelete = !g.softDelete
	if s.write(request{by: g.owner.user, what: fmt.Sprintf("set soft delete of %s to %t", g, g.softDelete), refused: s.writeLocks(g.id()),
		do: func(ctx context.Context, c *session) error {
			_, err := c.PatchGallery(ctx, g.name, v1.GalleryPatch{SoftDelete: &g.softDelete}, client.Precondition{})
			return err
		}}) {
		s.model[g.id()] = g
	}
}
