package compat

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/blobstore"
	"loggia/blobstore/filesystem"
	"loggia/cluster/port"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node"
	"loggia/node/config"
	"loggia/node/recovery"
	"loggia/testing/harness/simnet"
	"loggia/transfer/pull"
)

func TestReleasedDataDirectoryServes(t *testing.T) {
	eachFixture(t, releases, allStages, func(t *testing.T, f fixture) {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, f)
			defer s.start()()
			s.checkContent()
		})
	})
}

func TestReleasedBackupRestores(t *testing.T) {
	eachFixture(t, releases, anyStage, func(t *testing.T, f fixture) {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, f)
			s.restore()
			defer s.start()()
			s.checkContent()
		})
	})
}

const (
	buildVersion = "upgraded"
	address      = "https://127.0.0.1:7443"
)

// server runs a node on a fixture, on a simulated network and in virtual time.
type server struct {
	fixture
	t       *testing.T
	host    *simnet.Host
	options config.Options
	log     *slog.Logger

	released uint32 // cluster version of the fixture
}

func newServer(t *testing.T, f fixture) *server {
	flags := map[string]string{"data": f.path("data"), "region": "west", "store-path": f.path("store")}
	return newServerAt(t, f, simnet.New(1, 0).Host("127.0.0.1"), flags)
}

// newServerAt sets the clock to just after the fixture was written, so that its certificates never expire.
func newServerAt(t *testing.T, f fixture, host *simnet.Host, flags map[string]string) *server {
	released := f.state(t)
	<-time.After(time.Until(released.Meta().Time) + time.Minute)
	options, err := config.Load("", func(string) (string, bool) { return "", false }, flags)
	check(t, err)
	options.Stores[0].Reserve = 1 << 20
	return &server{fixture: f, t: t, host: host, options: options,
		log: slog.New(slog.NewTextHandler(t.Output(), nil)), released: released.Cluster().Version}
}

// restore makes a new data directory from the backup. The key file is not part of a backup.
func (s *server) restore() {
	s.options.Data, s.options.Encryption.KeyFile = s.path("restored"), s.path("data/encryption.key")
	_, err := node.Restore(s.options, buildVersion, bytes.NewReader(s.read(s.t, "backup")), s.log, recovery.RestoreOptions{})
	check(s.t, err)
}

// virtualTimeStore reports the test's clock. File times are real, so the probe would take them for clock skew.
type virtualTimeStore struct{ *filesystem.Store }

func (virtualTimeStore) Time(context.Context) (time.Time, error) { return time.Now(), nil }

func openStore(c config.Store) (blobstore.Store, error) {
	s, err := filesystem.Open(c.Path, filesystem.Options{})
	return virtualTimeStore{s}, err
}

func (s *server) startNode() (*node.Node, error) {
	gossip, err := s.host.Gossip(int(netip.MustParseAddrPort(s.options.Gossip.Advertise).Port()))
	if err != nil {
		return nil, err
	}
	apiPort := fmt.Sprint(netip.MustParseAddrPort(s.options.Advertise).Port())
	started := time.Now()
	world := node.World{Gossip: gossip, Count: func() time.Duration { return time.Since(started) },
		Store: openStore,
		Network: port.Network{Dial: s.host.Dial,
			Listen: func(context.Context, string) (net.Listener, error) { return s.host.Listen(apiPort) }}}
	n, err := node.StartIn(s.t.Context(), world, s.options, buildVersion, s.log)
	if errors.Is(err, gallery.ErrInvalid) { // refused before the node took over the transport
		err = errors.Join(err, gossip.Shutdown())
	}
	return n, err
}

func (s *server) start() (stop func()) {
	n, err := s.startNode()
	check(s.t, err)
	<-time.After(time.Minute)
	if err := n.Ready(); err != nil {
		s.t.Error(err)
	}
	return func() {
		check(s.t, n.Stop())
		<-time.After(time.Minute) // let connections drain
	}
}

func (s *server) client(tokenFile string) *client.Client {
	return s.connect(client.Options{Token: s.line(s.t, tokenFile)})
}

// checkContent pulls every version, verifies the store and checks what each token may do.
func (s *server) checkContent() {
	t, ctx := s.t, s.t.Context()
	admin, reader := s.client("data/admin.token"), s.client("reader.token")
	var want []v1.Version
	check(t, json.Unmarshal(s.read(t, "versions.json"), &want))
	got, err := reader.Versions(ctx, "g", "i")
	check(t, err)
	if len(got.Value) != len(want) || len(want) == 0 {
		t.Errorf("%d versions, the release listed %d", len(got.Value), len(want))
	}
	for _, version := range want {
		s.checkPull(reader, "g", "i", version, s.line(t, "sha256/"+version.Name))
	}
	if s.released >= 10 {
		s.checkFeatures()
	}
	if s.released >= 11 {
		s.checkReleases()
	}
	check(t, admin.Check(ctx, "west", v1.CheckRequest{}, func(e v1.CheckEvent) error {
		if e.Finding != nil && e.Finding.Bad() {
			t.Errorf("store check: %+v", *e.Finding)
		}
		return nil
	}))
	if _, err := s.client("revoked.token").Versions(ctx, "g", "i"); !errors.Is(err, gallery.ErrUnauthenticated) {
		t.Errorf("read with a revoked token: %v", err)
	}
	added := v1.Gallery{Name: "added", Location: "west"}
	if _, err := reader.PutGallery(ctx, added, client.Precondition{}); !errors.Is(err, gallery.ErrForbidden) {
		t.Errorf("write by a reader: %v", err)
	}
	_, err = admin.PutGallery(ctx, added, client.Precondition{})
	check(t, err)
}

func (s *server) checkPull(c *client.Client, g, image string, version v1.Version, wantSHA256 string) {
	root, err := digest.Parse(version.Disks[0].Root)
	check(s.t, err)
	file := s.options.Region + "-" + image + "-" + version.Name
	_, err = pull.Run(s.t.Context(), c.Disk(g, image, version.Name, gallery.LUNOS),
		pull.Options{Root: root, Out: s.path(file), NoSync: true, TempDir: s.t.TempDir()})
	check(s.t, err)
	if fmt.Sprintf("%x", sha256.Sum256(s.read(s.t, file))) != wantSHA256 {
		s.t.Errorf("%s/%s/%s differs from the published image", g, image, version.Name)
	}
}
