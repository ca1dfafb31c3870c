package backup

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/agefile/agetest"
	"loggia/node/config"
	"loggia/testing/harness/bubble"
)

func TestDestinationInsideAStore(t *testing.T) {
	root := t.TempDir()
	at := func(path string) string { return filepath.Join(root, path) }
	err := errors.Join(os.MkdirAll(at("store/a/b"), 0o700), os.Mkdir(at("store-backups"), 0o700),
		os.Symlink(at("store/a"), at("into")), os.Symlink(at("store-backups"), at("store/out")))
	if err != nil {
		t.Fatal(err)
	}
	holds := func(c config.Backups, store gallery.Store) bool {
		return NewExposure(&Scheduler{o: Options{Self: "a", Config: c}}).holdsDestination(&store)
	}
	store := gallery.Store{Kind: gallery.KindFilesystem, Location: at("store"), Nodes: []gallery.NodeID{"a"}}
	for dir, want := range map[string]bool{"store": true, "store/a/b": true, "into": true, "store-backups": false, "store/out": false, ".": false} {
		if holds(config.Backups{Directory: at(dir)}, store) != want {
			t.Errorf("%s: want %t", dir, want)
		}
	}
	if store.Nodes[0] = "b"; holds(config.Backups{Directory: at("store")}, store) {
		t.Error("the same path on another machine counts")
	}
	bucket := config.Backups{S3: &config.S3{Endpoint: "https://s3.example.org", Bucket: "images", Prefix: "backups"}}
	for location, want := range map[string]bool{
		"https://s3.example.org/images/":          true,
		"https://S3.example.org:443//images/west": true,
		"https://s3.example.org/images-west/":     false,
		"https://s3.example.org/west/images":      false,
		"https://s3.example.org:9000/images/":     false,
		"/images":                                 false,
	} {
		if holds(bucket, gallery.Store{Location: location}) != want {
			t.Errorf("%s: want %t", location, want)
		}
	}
}

func TestExposureLastsWhilePlainBackupsRemain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := newSharedDirectory(t)
		d.state.commit(t, func(tx *state.Tx) {
			state.Put(tx, &gallery.Node{ID: "a", Region: "west", Address: "a:7443"})
			state.Put(tx, &gallery.Store{ID: "s", Region: "west", Name: "main", Kind: gallery.KindFilesystem,
				Location: d.path, Nodes: []gallery.NodeID{"a"}})
		})
		expect := func(s *Scheduler, what string, want int) {
			t.Helper()
			e := NewExposure(s)
			go e.Run(t.Context())
			<-time.After(time.Minute)
			if got := e.Problems(); len(got) != want {
				t.Errorf("%s: %+v", what, got)
			}
		}
		s, stop := d.start(9)
		expect(s, "plain backups", 1)
		stop()
		public, _ := agetest.NewKey()
		s, _ = d.start(9, public)
		expect(s, "an earlier plain backup", 1)
		plain, _ := filepath.Glob(filepath.Join(d.path, "*.backup"))
		if err := os.Remove(plain[0]); err != nil {
			t.Fatal(err)
		}
		expect(s, "only encrypted backups", 0)
	})
}
