package keyring

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/node/config"
)

// respondingPeers are nodes that all give the same response.
type respondingPeers struct {
	Peers
	inData bool
	err    error
}

func (p respondingPeers) InstalledKeys(context.Context, gallery.NodeID) (peer.InstalledKeys, error) {
	return peer.InstalledKeys{WrapsInDataDirectory: p.inData}, p.err
}

func TestKeyInTheDataDirectory(t *testing.T) {
	existing, _, _ := keyringWithSet(t, config.Encryption{})
	var dev config.Encryption
	dev.AllowKeyInDataDirectory()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		conf   config.Encryption
		newSet error
		advice string
	}{
		"default": {config.Encryption{}, gallery.ErrNotAllowed, "encryption.key_file"},
		"inside":  {config.Encryption{KeyFile: filepath.Join(existing.o.DataDir, "key")}, gallery.ErrNotAllowed, "encryption.key_file"},
		"outside": {config.Encryption{KeyFile: existing.o.DataDir + ".key"}, nil, ""},
		"vault":   {config.Encryption{Vault: config.Vault{Address: "https://127.0.0.1", TokenFile: token}}, nil, "rotate"},
		"dev":     {dev, nil, ""},
	} {
		o := existing.o
		o.Config, o.Peers = c.conf, respondingPeers{}
		k, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		if err := k.CheckNewSet(t.Context(), "north"); !errors.Is(err, c.newSet) {
			t.Errorf("%s: a new set: %v, want %v", name, err, c.newSet)
		}
		advice := ""
		for _, p := range k.Problems() {
			advice += p.Advice
		}
		if !strings.Contains(advice, c.advice) || (advice == "") != (c.advice == "") {
			t.Errorf("%s: advice %q, want %q", name, advice, c.advice)
		}
	}
}

func TestNewSetDependsOnTheNodesOfItsLocation(t *testing.T) {
	k, _, _ := keyringWithSet(t, config.Encryption{})
	for peers, want := range map[respondingPeers]error{
		{}:                          nil,
		{inData: true}:              gallery.ErrNotAllowed,
		{err: errors.New("silent")}: gallery.ErrUnavailable,
	} {
		k.o.Peers = peers
		if err := k.CheckNewSet(t.Context(), "south"); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, want %v", peers, err, want)
		}
	}
}
