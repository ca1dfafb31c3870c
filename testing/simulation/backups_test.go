package simulation

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	fsm "loggia/fsm/machine"
	"loggia/gallery"
	"loggia/node/recovery"
)

// backupDelay covers the rate limit of backups, the poll and the stagger between nodes.
const backupDelay = 90 * time.Second

// lastBackup returns the scheduled backup that was written last.
func (c *cluster) lastBackup() string {
	files, err := filepath.Glob(filepath.Join(c.backups(), "*.backup"))
	c.require(err)
	return slices.Max(append(files, "")) // the names begin with the time
}

func (c *cluster) backupProblems() []v1.Problem {
	return slices.DeleteFunc(c.statusIn("a").Problems, func(p v1.Problem) bool { return p.Check != "backup" })
}

func TestBackupsFollowChangesAndNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := found(t, 1, "a1", "b1"), t.Context()
		c.prepare()
		cl := c.client("a")
		defer cl.Close()
		version := c.publishTo(cl, 1, "a", "b")
		for _, maxVersions := range []int{2, 0} {
			_, err := cl.PutRetention(ctx, "g", "i", v1.RetentionPolicy{MaxVersions: maxVersions})
			c.require(err)
			<-time.After(backupDelay)
			f, err := os.Open(c.lastBackup())
			c.require(err)
			defer f.Close()
			saved := fsm.New()
			_, err = recovery.ReadBackup(f, saved)
			c.require(err)
			if image := saved.View().Images(saved.View().Galleries("")[0].Ref)[0]; image.Retention.MaxVersions != maxVersions {
				t.Errorf("the newest backup has the policy %+v, want %d versions", image.Retention, maxVersions)
			}
		}

		last := c.lastBackup()
		c.require(c.same(ctx, cl, version))
		if err := cl.RemoveRetention(ctx, "g", "missing"); !errors.Is(err, gallery.ErrNotFound) {
			t.Errorf("a missing image: %v", err)
		}
		<-time.After(12 * time.Minute) // garbage collection runs
		if c.lastBackup() != last || len(c.backupProblems()) > 0 {
			t.Errorf("without a change, %s followed %s; problems: %+v", c.lastBackup(), last, c.backupProblems())
		}
	})
}

func TestDrillDoesNotSilentlyEndBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDrill(t)
		c := d.production
		<-time.After(backupDelay)
		d.copyStore("a")
		d.nodes[0].conf.Backups = c.nodes[0].conf.Backups
		d.start(d.nodes[0])
		<-time.After(backupDelay)
		d.stop(d.nodes[0])

		cl := c.client("a")
		defer cl.Close()
		c.require(cl.HoldExpiry(t.Context(), "a change"))
		<-time.After(backupDelay)
		foreign := c.lastBackup()
		if problems := c.backupProblems(); len(problems) == 0 || !strings.Contains(problems[0].Detail, filepath.Base(foreign)) {
			t.Fatalf("no problem names %s: %+v", foreign, problems)
		}

		c.require(os.Remove(foreign))
		<-time.After(backupDelay)
		if c.lastBackup() < foreign || len(c.backupProblems()) > 0 {
			t.Errorf("after the remedy, the last backup is %s; problems: %+v", c.lastBackup(), c.backupProblems())
		}
	})
}
