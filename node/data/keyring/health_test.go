package keyring

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/node/nodetest"
	"loggia/testing/harness/memservice"
)

// keyringWithSet returns the keyring of region north, and a function that checks its one data key.
func keyringWithSet(t *testing.T, conf config.Encryption) (*Keyring, gallery.Domain, func() gallery.RegionKey) {
	c := memservice.New(t)
	group := gallery.GroupRef{Subscription: memservice.Subscription, Group: gallery.DefaultGroup}
	set, err := c.Encryption.UpdateEncryptionSet(c.Operator, gallery.EncryptionSetRef{GroupRef: group, Name: "s"}, resource.Write{},
		func(s *gallery.EncryptionSet) error {
			s.Location, s.KeyURL = "north", "https://vault.example/keys/k"
			return nil
		})
	c.Must(nil, err)
	v := c.Machine.View()
	k, err := New(Options{Self: v.Nodes("north")[0].ID, Region: "north", Config: conf, DataDir: t.TempDir(),
		State: c.Machine, Log: slog.New(slog.DiscardHandler),
		Reports: nodetest.Log(func(ctx context.Context, body command.Command) (command.Result, error) {
			result, err := c.Propose(ctx, command.Header{Time: v.Meta().Time}, body)
			return result, errors.Join(err, result.Failure())
		})})
	c.Must(nil, err)
	c.Must(k.DataKey(t.Context(), set.Domain))
	return k, set.Domain, func() gallery.RegionKey {
		key, _ := copyIn(k.o.State.View(), set.Domain, "north")
		k.check(t.Context(), key)
		key, _ = copyIn(k.o.State.View(), set.Domain, "north")
		return key.RegionKey
	}
}

func TestLostKeyFileIsReported(t *testing.T) {
	k, _, check := keyringWithSet(t, config.Encryption{})
	path := string(k.provider.file)
	if err := os.Rename(path, path+".away"); err != nil || !check().Unreadable {
		t.Errorf("without the file: %v, %+v", err, check())
	}
	if err := os.Rename(path+".away", path); err != nil || check().Unreadable || check().Error != "" {
		t.Errorf("with the file: %v, %+v", err, check())
	}
}

func TestRemovalNeedsAnotherNodeWithTheKey(t *testing.T) {
	k, domain, _ := keyringWithSet(t, config.Encryption{})
	var usable []gallery.Domain
	k.o.Peers = peersWith{usable: &usable}
	v := k.o.State.View()
	if err := k.CheckRemoval(t.Context(), v.Node(k.o.Self)); !errors.Is(err, gallery.ErrInUse) {
		t.Errorf("the only node with the key: %v", err)
	}
	if err := k.CheckRemoval(t.Context(), v.Nodes("south")[0]); err != nil {
		t.Errorf("a node of a region without keys: %v", err)
	}
	usable = append(usable, domain)
	if err := k.CheckRemoval(t.Context(), v.Node(k.o.Self)); err != nil {
		t.Errorf("another node has the key: %v", err)
	}
}

func TestVaultOutageBehindAProxy(t *testing.T) {
	var status atomic.Int32
	status.Store(http.StatusOK)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var in struct{ Plaintext, Ciphertext string }
		json.NewDecoder(r.Body).Decode(&in)
		w.WriteHeader(int(status.Load()))
		json.NewEncoder(w).Encode(map[string]any{"data": map[string]string{"name": "k",
			"ciphertext": "vault:v1:" + in.Plaintext, "plaintext": strings.TrimPrefix(in.Ciphertext, "vault:v1:")}})
	}))
	defer proxy.Close()
	direct := httptest.NewServer(http.NotFoundHandler())
	defer direct.Close()
	vault := config.Vault{Address: direct.URL, Proxy: proxy.URL, TokenFile: filepath.Join(t.TempDir(), "token")}
	if err := os.WriteFile(vault.TokenFile, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	k, domain, check := keyringWithSet(t, config.Encryption{Vault: vault})
	k.provider.vault.client.SetMaxRetries(0)
	k.cache.Clear()
	check() // fills the cache

	status.Store(http.StatusServiceUnavailable)
	key := check()
	if _, err := k.DataKey(t.Context(), domain); err != nil || key.Error != "" {
		t.Errorf("a short outage: %v, %+v", err, key)
	}
	k.cache.Clear()
	if _, err := k.DataKey(t.Context(), domain); !errors.Is(err, gallery.ErrUnavailable) || !check().Unreadable {
		t.Errorf("an outage that outlasts the cache: %v, %+v", err, check())
	}
	status.Store(http.StatusForbidden)
	if _, err := k.load(t.Context(), domain); !errors.Is(err, gallery.ErrKeyUnavailable) {
		t.Errorf("a revoked key: %v", err)
	}
}

// peersWith are nodes that can use the keys of some domains.
type peersWith struct {
	Peers
	usable *[]gallery.Domain
}

func (p peersWith) UsableKeys(context.Context, gallery.NodeID) ([]gallery.Domain, error) {
	return *p.usable, nil
}
