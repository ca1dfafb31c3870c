package activity_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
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

func noLeader(context.Context, command.Command) (command.Result, error) {
	return command.Result{}, gallery.ErrNoLeader
}

func wantEmptyDir(t *testing.T, dir string) {
	t.Helper()
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("left in the data directory: %v, %v", files, err)
	}
}

func TestDownloadsSurviveARestart(t *testing.T) {
	for _, c := range []struct {
		name      string
		clean     bool
		wantCount int64
		wantLate  time.Duration
	}{{"clean stop", true, 3, 0}, {"crash", false, 2, 30 * time.Second}} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, dir := memservice.New(t), t.TempDir()
				ref := gallery.VersionRef{ImageRef: m.AddImage().Ref, Version: gallery.Version{Major: 1}}
				version, err := m.Galleries.UpdateVersion(m.Operator, ref, resource.Write{}, func(v *gallery.ImageVersion) error {
					v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: m.UploadDisk("north")}}
					return nil
				})
				m.Must(nil, err)
				start := func(report nodetest.Log) *activity.Counter {
					counter := activity.NewDownloadCounter(m.Machine, report, steady.System{}, slog.New(slog.DiscardHandler))
					counter.Open(dir)
					return counter
				}
				counter, pull := start(noLeader), audit.Use{Resource: version.Scope(), Part: audit.Start}
				counter.Add(pull)
				if counter.Flush(t.Context()) == nil {
					t.Fatal("flushed without a leader")
				}
				time.Sleep(time.Hour)
				counter.Add(pull)
				time.Sleep(30 * time.Second)
				counter.Add(pull) // only in memory
				last := time.Now()
				if c.clean {
					counter.Close()
				}
				start(noLeader).Close()
				time.Sleep(time.Hour)

				counter = start(func(_ context.Context, report command.Command) (command.Result, error) {
					m.Apply(report)
					return command.Result{}, nil
				})
				m.Must(nil, counter.Flush(t.Context()))
				if got := m.Machine.View().Downloads(ref); got.Count != c.wantCount || got.Last.Sub(last) != c.wantLate {
					t.Errorf("%d downloads, dated %s after the last; want %d, %s", got.Count, got.Last.Sub(last), c.wantCount, c.wantLate)
				}
				wantEmptyDir(t, dir)
			})
		})
	}
}

func TestEventsKeepTheirTimeAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, began := t.TempDir(), time.Now()
		start := func(report nodetest.Log) *activity.Recorder {
			r := activity.NewRecorder(report, steady.System{}, slog.New(slog.DiscardHandler))
			r.Open(dir)
			return r
		}
		if err := os.WriteFile(filepath.Join(dir, "unreported-events"), []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
		download := gallery.Event{Category: gallery.CategoryDataAccess, Status: gallery.EventSucceeded, Resource: "a"}
		r := start(noLeader)
		for range 3 {
			r.Record(download)
			time.Sleep(time.Second)
		}
		r.Close()
		r = start(noLeader)
		r.Record(download)
		r.Drain(t.Context()) // and then it crashes
		time.Sleep(time.Hour)

		var got []string
		start(func(_ context.Context, c command.Command) (command.Result, error) {
			for _, e := range c.(*command.ActivityReport).Events {
				got = append(got, fmt.Sprint(e.Count, "@", e.Time.Sub(began)))
			}
			return command.Result{}, nil
		}).Drain(t.Context())
		if fmt.Sprint(got) != "[1@0s 2@2s 1@3s]" {
			t.Errorf("counts and times: %v", got)
		}
		wantEmptyDir(t, dir)
	})
}
