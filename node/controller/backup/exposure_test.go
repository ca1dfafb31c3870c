package backup

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/agefile/agetest"
	"loggia/node/config"
)

func TestDestinationInsideAStore(t *testing.T) {
	root := t.TempDir()
	at := func(path string) string { return filepath.Join(root, path) }
	err := errors.Join(os.MkdirAll(at("store/a/b"), 0o700), os.Mkdir(at("store-backups"), 0o700),
		os.Symlink(at("store"), at("link")), os.Symlink(at("store/a"), at("into")), os.Symlink(at("store-backups"), at("store/out")))
	if err != nil {
		t.Fatal(err)
	}
	holds := func(c config.Backups, store gallery.Store) bool {
		return enclosingStore(c, nil, []*gallery.Store{&store}) != ""
	}
	inside := map[string]bool{"store": true, "store/a/b": true, "store/new": true, "into": true, "store-backups": false, "store/out": false, ".": false}
	for dir, want := range inside {
		o := config.Options{Backups: config.Backups{Directory: at(dir)}, Stores: []config.Store{{Name: "main", Path: at("link")}}}
		if err := CheckConfig(o); (err != nil) != want {
			t.Errorf("%s, beside a new store: %v", dir, err)
		}
	}
	err = errors.Join(os.WriteFile(at("store/loggia.json"), []byte(`{"format": 1, "store": "s"}`), 0o600),
		os.WriteFile(at("loggia.json"), []byte(`{"region": "west"}`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	for dir, want := range inside {
		if holds(config.Backups{Directory: at(dir)}, gallery.Store{}) != want {
			t.Errorf("%s, beside the store of another node: want %t", dir, want)
		}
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
	own := config.Store{S3: config.S3{Endpoint: "https://s3.example.org/", Bucket: "images"}}
	if CheckConfig(config.Options{Backups: bucket, Stores: []config.Store{own}}) == nil {
		t.Error("the bucket of a store in the configuration is accepted")
	}
}

func TestBlankEncryptionStopsPlainBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, file := newSharedDirectory(t), filepath.Join(t.TempDir(), "loggia.yaml")
		if err := os.WriteFile(file, []byte("data: /d\nregion: west\nbackups:\n  directory: "+d.path+"\n  encryption:\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		o, err := config.Load(file, func(string) (string, bool) { return "", false }, nil)
		if err != nil || CheckConfig(o) == nil {
			t.Fatalf("the configuration must load, and fail its check: %v", err)
		}
		s, err := New(Options{Config: o.Backups, State: d.state, Log: slog.New(slog.DiscardHandler), Source: source(func() error { return nil })})
		if err != nil {
			t.Fatal(err)
		}
		go s.Run(t.Context())
		<-time.After(time.Hour)
		if files, _ := os.ReadDir(d.path); len(files) > 0 || !strings.Contains(s.Status().Error, "backups.encryption") {
			t.Errorf("files %v, status %+v", files, s.Status())
		}
	})
}

func TestExposureLastsWhilePlainBackupsRemain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newSharedDirectory(t)
		d.state.commit(t, func(tx *state.Tx) {
			state.Put(tx, &gallery.Node{ID: "a", Region: "west", Address: "a:7443"})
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
		expect(s, "outside a store", 0)
		if err := os.WriteFile(filepath.Join(d.path, "loggia.json"), []byte(`{"store": "s"}`), 0o600); err != nil {
			t.Fatal(err)
		}
		<-time.After(24 * time.Hour)
		if plain, _ := filepath.Glob(filepath.Join(d.path, "*.backup")); len(plain) != 1 || s.Status().Error == "" {
			t.Errorf("inside a store: files %v, status %+v", plain, s.Status())
		}
		expect(s, "a plain backup", 1)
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
