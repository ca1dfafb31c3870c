package activity_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/audit"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/activity"
	"loggia/node/nodetest"
	"loggia/testing/harness/memservice"
)

func TestCounter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := memservice.New(t)
		ref := gallery.VersionRef{ImageRef: c.AddImage().Ref, Version: gallery.Version{Major: 1}}
		version, err := c.Galleries.UpdateVersion(c.Operator, ref, resource.Write{}, func(v *gallery.ImageVersion) error {
			v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: c.UploadDisk("north")}}
			return nil
		})
		c.Must(nil, err)
		var entries int
		var responseErr error // the entry is committed all the same
		counter := activity.NewDownloadCounter(c.Machine, nodetest.Log(func(_ context.Context, report command.Command) (command.Result, error) {
			entries++
			c.Apply(report)
			return command.Result{}, responseErr
		}), steady.System{}, slog.New(slog.DiscardHandler))
		use := func(client string, part audit.Part) {
			counter.Add(audit.Use{Resource: version.Scope(), Client: client, Part: part})
		}
		want := func(what string, count int64) {
			t.Helper()
			c.Must(nil, counter.Flush(t.Context()))
			if got := c.Machine.View().Downloads(ref); got.Count != count || !got.Last.Equal(time.Now()) {
				t.Errorf("%s: %d downloads, the last at %s; want %d, now", what, got.Count, got.Last, count)
			}
		}

		for range 1000 {
			use("ann", audit.Start)
		}
		want("pulls", 1000)
		want("an idle flush", 1000)
		if entries != 1 {
			t.Errorf("1000 pulls took %d Raft entries", entries)
		}

		for range 5 {
			use("bob", audit.FirstRange)
			<-time.After(50 * time.Second)
			use("bob", audit.Continuation)
		}
		want("the ranges of one client", 1001)
		<-time.After(time.Minute)
		use("bob", audit.FirstRange)
		use("cat", audit.FirstRange)
		want("a pause and another client", 1003)

		use("ann", audit.Start)
		responseErr = errors.New("the response was lost")
		if counter.Flush(t.Context()) == nil {
			t.Error("an unconfirmed flush succeeded")
		}
		responseErr = nil
		use("ann", audit.Start)
		want("a repeated report", 1005)
	})
}
