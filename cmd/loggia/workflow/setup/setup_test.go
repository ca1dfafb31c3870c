package setup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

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
