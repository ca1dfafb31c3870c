package setup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/cluster/membership"
	"loggia/internal/clierr"
	"loggia/node"
	"loggia/node/config"
)

func TestFirstNodeBootstrapsOnce(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store := filepath.Join(t.TempDir(), "new", "store")
	o, err := Run(t.Context(), Options{Region: "west", Advertise: "127.0.0.1", GossipPort: 7946, Dir: t.TempDir(), StorePath: store})
	must(err)
	if info, err := os.Stat(store); err != nil || info.Mode() != fs.ModeDir|0o700 {
		t.Errorf("store directory: %v, %v", info, err)
	}
	conf, err := config.Load(o.File, func(string) (string, bool) { return "", false }, nil)
	must(err)
	must(node.CheckConfig(conf))
	must(os.RemoveAll(o.Data))
	if err := node.CheckConfig(conf); err == nil || !strings.Contains(err.Error(), "lost its data directory") {
		t.Errorf("without the data directory: %v", err)
	}
}

func TestInvalidOptionsWriteNothing(t *testing.T) {
	for want, change := range map[string]func(*Options){
		"--region":        func(o *Options) { o.Region = "West" },
		"65535":           func(o *Options) { o.Advertise = "127.0.0.1:70000" },
		"--gossip-port":   func(o *Options) { o.GossipPort = 7443 },
		"join-token":      func(o *Options) { o.Join = []string{"127.0.0.2"} },
		"token":           func(o *Options) { o.Join, o.Token = []string{"127.0.0.2"}, "broken" },
		"--token-file":    func(o *Options) { o.Join, o.TokenFile = []string{"127.0.0.2"}, "missing" },
		"--witness needs": func(o *Options) { o.Witness = true },
		"has no store":    func(o *Options) { o.Witness, o.StorePath = true, "images" },
		"--s3-endpoint":   func(o *Options) { o.S3.Bucket = "images" },
	} {
		o := Options{Region: "west", Advertise: "127.0.0.1", GossipPort: 7946, Dir: t.TempDir()}
		change(&o)
		_, err := Run(t.Context(), o)
		if left, _ := os.ReadDir(o.Dir); !errors.Is(err, clierr.ErrUsage) || !strings.Contains(err.Error(), want) || len(left) > 0 {
			t.Errorf("got %v and the files %v, want a usage error with %q", err, left, want)
		}
	}
}

func TestS3PrefixAndCAAreWritten(t *testing.T) {
	o := Options{S3: config.S3{Endpoint: "https://s3.test", Bucket: "images", Prefix: "loggia", CAFile: "/etc/s3.crt"}}
	for _, want := range []string{"prefix: ", "loggia", "ca_file: ", "/etc/s3.crt"} {
		if _, stores, _ := strings.Cut(o.render(), "stores:"); !strings.Contains(stores, want) {
			t.Errorf("%s lacks %q", stores, want)
		}
	}
}

func TestWitnessGetsNoStore(t *testing.T) {
	token, err := membership.Token{ID: "00000000-0000-4000-8000-000000000001"}.Format()
	if err != nil {
		t.Fatal(err)
	}
	o, err := Run(t.Context(), Options{Region: "third", Advertise: "127.0.0.1", GossipPort: 7946, Dir: t.TempDir(),
		Witness: true, Join: []string{"127.0.0.2"}, Token: token})
	if _, missing := os.Stat(o.StorePath); err != nil || missing == nil {
		t.Fatalf("init: %v; store directory: %v", err, missing)
	}
	noEnv := func(string) (string, bool) { return "", false }
	if conf, err := config.Load(o.File, noEnv, nil); err != nil || !conf.Witness || len(conf.Stores) > 0 {
		t.Errorf("got %+v, %v", conf, err)
	}
	if _, err := config.Load(o.File, noEnv, map[string]string{"store-path": o.StorePath}); err == nil || !strings.Contains(err.Error(), "witness") {
		t.Errorf("a witness with a store: %v", err)
	}
}
