package service_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/audit"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/internal/steady"
	"loggia/node/activity"
	"loggia/node/nodetest"
	"loggia/node/service"
	"loggia/testing/harness/memservice"
)

// publishInOrder publishes versions one second apart. It needs virtual time.
func publishInOrder(c *memservice.Cluster, image gallery.Image, majors ...uint32) {
	for _, major := range majors {
		<-time.After(time.Second)
		putInRegions(c, image, major, "north")
	}
}

// wantEnforced applies a policy, and compares the major numbers of the versions that remain.
func wantEnforced(t *testing.T, c *memservice.Cluster, image gallery.Image, policy gallery.RetentionPolicy, want ...uint32) {
	t.Helper()
	c.Must(c.Galleries.PutRetention(c.Operator, image.Ref, resource.Condition{}, policy))
	c.Must(nil, c.Galleries.EnforceRetention(t.Context()))
	var left []uint32
	for _, row := range c.Machine.View().Versions(image.Ref) {
		left = append(left, row.Ref.Version.Major)
	}
	if !slices.Equal(left, want) {
		t.Errorf("%+v leaves %v, want %v", policy, left, want)
	}
}

func TestRetentionDoesNotUndoAHotfix(t *testing.T) {
	policy := gallery.RetentionPolicy{MaxVersions: 2}
	synctest.Test(t, func(t *testing.T) {
		c := memservice.New(t)
		image := c.AddImage()
		publishInOrder(c, image, 1, 20, 21, 2)
		wantDecisions(t, c.Galleries, image, policy, "delete", "keep published after higher versions", "keep within", "keep within")
		wantEnforced(t, c, image, policy, 2, 20, 21)
		publishInOrder(c, image, 3)
		wantEnforced(t, c, image, policy, 2, 3, 20, 21)
		publishInOrder(c, image, 22)
		wantEnforced(t, c, image, policy, 3, 21, 22)
		publishInOrder(c, image, 23)
		wantEnforced(t, c, image, policy, 22, 23)

		putInRegions(c, image, 24, "north", "south")
		putInRegions(c, image, 25, "north", "south")
		<-time.After(time.Second)
		putInRegions(c, image, 4, "north", "south")
		finishInSouth(c)
		wantDecisions(t, c.Galleries, image, gallery.RetentionPolicy{Keep: 2}, "keep published after", "keep", "keep", "keep", "keep")
	})
	synctest.Test(t, func(t *testing.T) {
		c := memservice.NewAt(t, feature.RetentionKeepsArrivals-1)
		image := c.AddImage()
		publishInOrder(c, image, 20, 21, 2)
		wantEnforced(t, c, image, policy, 20, 21)
	})
}

func TestRetentionDoesNotUndoARestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := memservice.New(t)
		image := c.AddImage()
		c.Must(c.Galleries.UpdateGallery(c.Operator, image.Ref.GalleryRef, resource.Write{}, func(g *gallery.Gallery) error {
			g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
			return nil
		}))
		policy := gallery.RetentionPolicy{MaxVersions: 2, MaxAge: time.Hour}
		publishInOrder(c, image, 1, 2, 3)
		wantEnforced(t, c, image, policy, 2, 3)

		<-time.After(2 * time.Hour)
		ref := gallery.VersionRef{ImageRef: image.Ref, Version: gallery.Version{Major: 1}}
		for _, w := range []resource.Write{{Restore: true}, {}} { // an update keeps the time of the restore
			c.Must(c.Galleries.UpdateVersion(c.Operator, ref, w, func(v *gallery.ImageVersion) error {
				v.Undeleted = time.Time{}
				return nil
			}))
			wantDecisions(t, c.Galleries, image, policy, "keep restored after higher versions", "keep", "keep")
			wantEnforced(t, c, image, policy, 1, 2, 3)
		}
		<-time.After(2 * time.Hour)
		wantEnforced(t, c, image, policy, 2, 3)
	})
}

func TestRetentionSparesAVersionThatNBDServes(t *testing.T) {
	for version, served := range map[uint32]string{feature.RetentionSparesUse - 1: "delete", feature.RetentionSparesUse: "keep served"} {
		synctest.Test(t, func(t *testing.T) {
			c := memservice.NewAt(t, version)
			image := c.AddImage()
			publishInOrder(c, image, 1, 2, 3)
			counter := activity.NewDownloadCounter(c.Machine, nodetest.Log(func(_ context.Context, report command.Command) (command.Result, error) {
				c.Apply(report)
				return command.Result{}, nil
			}), steady.System{}, slog.New(slog.DiscardHandler))
			rows := c.Machine.View().Versions(image.Ref)
			counter.Add(audit.Use{Resource: rows[0].Scope(), Serving: true})
			counter.Add(audit.Use{Resource: rows[1].Scope(), Part: audit.Start})

			// A node in north never responds, and another has not reported yet.
			s := service.New(service.Options{State: c.Machine, Log: c, Reads: memservice.Idle{},
				Downloads: flusher(func(skip []gallery.RegionName) []gallery.RegionName {
					if len(skip) > 0 {
						return nil
					}
					c.Must(nil, counter.Flush(t.Context()))
					return []gallery.RegionName{"north"}
				})})
			policy := gallery.RetentionPolicy{MaxVersions: 1}
			wantDecisions(t, s.Galleries, image, policy, served, "delete beyond", "keep")
			<-time.After(gallery.MinRetentionAge + time.Second)
			wantEnforced(t, c, image, policy, 3)
		})
	}
}
