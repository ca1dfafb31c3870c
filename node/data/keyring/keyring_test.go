package keyring

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/nodetest"
	"loggia/testing/harness/memservice"
	"loggia/transfer/frame"
)

func FuzzParseKeys(f *testing.F) {
	for _, seed := range []string{"", "# comment\r\n" + strings.Repeat("A", 43) + "=\r\n", "c2hvcnQ=", "\x00"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		keys, err := parseKeys(text)
		if (err == nil) != (len(keys) > 0) || len(keys) > 0 && len(keys[0]) != frame.KeySize {
			t.Errorf("%d keys, error %v", len(keys), err)
		}
	})
}

func TestDataKeyIsGeneratedOnceAndStaysInItsRegions(t *testing.T) {
	c, ctx := memservice.New(t), t.Context()
	group := gallery.GroupRef{Subscription: memservice.Subscription, Group: gallery.DefaultGroup}
	set, err := c.Encryption.UpdateEncryptionSet(c.Operator, gallery.EncryptionSetRef{GroupRef: group, Name: "s"}, resource.Write{},
		func(s *gallery.EncryptionSet) error {
			s.Location, s.KeyURL = "north", "https://vault.example/keys/k"
			return nil
		})
	c.Must(nil, err)
	v := c.Machine.View()
	k, err := New(Options{Self: v.Nodes("north")[0].ID, Region: "north", DataDir: t.TempDir(), State: c.Machine,
		Log: slog.New(slog.DiscardHandler),
		Reports: nodetest.Log(func(ctx context.Context, body command.Command) (command.Result, error) {
			result, err := c.Propose(ctx, command.Header{Time: v.Meta().Time}, body)
			return result, errors.Join(err, result.Failure())
		})})
	c.Must(nil, err)
	c.Must(k.DataKey(ctx, set.Domain))

	stale, _ := copyIn(v, set.Domain, "north")
	if err := k.refresh(ctx, stale); !errors.Is(err, gallery.ErrConflict) {
		t.Errorf("a node with an old state replaced the data key: %v", err)
	}
	for _, node := range []gallery.NodeID{v.Nodes("south")[0].ID, k.o.Self, "unknown"} {
		if _, err := k.Export(ctx, node, set.Domain); !errors.Is(err, gallery.ErrForbidden) {
			t.Errorf("export to %s, which is not waiting for the key: %v", node, err)
		}
	}
	c.Must(nil, errors.Join(os.Remove(string(k.provider.file)), k.ensureKeyFile()))
	if _, err := os.Stat(string(k.provider.file)); err == nil {
		t.Error("a lost key file was silently replaced")
	}
	if _, err := k.load(ctx, set.Domain); !errors.Is(err, gallery.ErrKeyUnavailable) {
		t.Errorf("without the key file: %v", err)
	}
}
