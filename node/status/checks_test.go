package status

import (
	"strings"
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

func TestOperationalProblems(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	backups := func(age time.Duration) gallery.NodeHealth {
		return gallery.NodeHealth{Backups: gallery.BackupStatus{Interval: time.Hour, Last: now.Add(-age).Unix()}}
	}
	writes := func(format string) gallery.NodeHealth {
		return gallery.NodeHealth{Backups: gallery.BackupStatus{Format: format}}
	}
	for _, c := range []struct {
		name, want        string
		gcOff, unreadable bool
		a, b              gallery.NodeHealth
	}{
		{name: "healthy"},
		{name: "two at once", gcOff: true, unreadable: true, want: "warning gc,failed encryption"},
		{name: "low disk", a: gallery.NodeHealth{LowDisk: gallery.Capacity{Total: 100, Free: 1}}, want: "warning disk"},
		{name: "one node has a new backup", a: backups(9 * time.Hour), b: backups(time.Hour)},
		{name: "plain beside encrypted", a: writes(gallery.BackupPlain), b: writes(gallery.BackupEncrypted), want: "warning backup"},
		{name: "all plain", a: writes(gallery.BackupPlain), b: writes(gallery.BackupPlain)},
		{name: "format not reported", a: backups(time.Hour), b: writes(gallery.BackupEncrypted)},
		{name: "old backups", a: backups(3 * time.Hour), want: "failed backup"},
		{name: "never backed up", a: gallery.NodeHealth{Backups: gallery.BackupStatus{Interval: time.Hour, Error: "broken"}},
			want: "warning backup,failed backup"},
	} {
		s := state.New()
		tx := s.Begin(1, 1, now)
		state.Put(tx, &gallery.Cluster{ID: "c", Version: 11, CollectionOff: c.gcOff})
		state.Put(tx, &gallery.Region{Name: "west"})
		state.Put(tx, &gallery.Node{ID: "a", Region: "west", Health: c.a})
		state.Put(tx, &gallery.Node{ID: "b", Region: "west", Health: c.b})
		state.Put(tx, &gallery.EncryptionSet{Keys: []gallery.RegionKey{{Region: "west", Unreadable: c.unreadable}}})
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, p := range Problems(s.View(), now) {
			got = append(got, p.Severity+" "+p.Check)
		}
		if strings.Join(got, ",") != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
