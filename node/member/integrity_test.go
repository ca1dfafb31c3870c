package member

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	"loggia/gallery"
	"loggia/internal/steady"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func clusterOf(c *Credentials) *gallery.Cluster {
	return &gallery.Cluster{ID: c.id.Cluster, Generation: 1, Keys: new(c.Keyring().ClusterKeys)}
}

// changeEach writes the content with every step-th byte changed in turn.
func changeEach(t *testing.T, path string, content []byte, step int, check func(changed []byte)) {
	for i := 0; i < len(content); i += step {
		changed := bytes.Clone(content)
		changed[i]++
		noError(t, os.WriteFile(path, changed, 0o600))
		check(changed)
	}
}

func TestChangedIdentityIsNamed(t *testing.T) {
	c := bootstrapped(t)
	earlier, err := json.MarshalIndent(c.id, "", "  ")
	noError(t, err)
	for hasChecksum, content := range map[bool][]byte{true: encodeChecked(c.id), false: earlier} {
		changeEach(t, c.dir.path(file), content, 1, func(changed []byte) {
			id, err := c.dir.Load()
			if err == nil {
				err = c.dir.Check(id, clusterOf(c))
			}
			if !hasChecksum { // other nodes confirm the first, and only a bootstrap uses the second
				id.Gossip, id.Generation = c.id.Gossip, c.id.Generation
			}
			if err == nil && !reflect.DeepEqual(id, c.id) || err != nil && !strings.Contains(err.Error(), c.dir.path(file)) {
				t.Errorf("%s: %v", changed, err)
			}
		})
		noError(t, os.WriteFile(c.dir.path(file), content, 0o600))
		_, err := c.dir.Load()
		noError(t, err)
	}
}

func TestChangedKeyFilesAreRebuilt(t *testing.T) {
	c := bootstrapped(t)
	check := func(changed []byte) {
		next := reopen(t, c)
		noError(t, next.Update(clusterOf(c), nil))
		noError(t, next.Current().Cert.Leaf.CheckSignatureFrom(c.Current().CA))
		if !reflect.DeepEqual(next.Keyring(), c.Keyring()) || !next.Current().CA.Equal(c.Current().CA) {
			t.Fatalf("not repaired: %s", changed)
		}
	}
	for _, name := range []string{keyringFile, keyFile, caFile} {
		content, err := os.ReadFile(c.dir.path(name))
		noError(t, err)
		changeEach(t, c.dir.path(name), content, 41, check)
	}
	ahead := c.Keyring()
	ahead.Serial += 5
	earlier, err := json.Marshal(ahead)
	noError(t, err)
	noError(t, os.WriteFile(c.dir.path(keyringFile), earlier, 0o600))
	check(earlier)
	earlier, _ = json.Marshal(c.Keyring())
	changeEach(t, c.dir.path(keyringFile), earlier, 41, check)
}

func TestLostKeyringDoesNotBringBackARetiredCA(t *testing.T) {
	c := bootstrapped(t)
	original := clusterOf(c)
	next, err := (&Rotation{Identity: c.id, Clock: steady.System{}}).prepareCA(gallery.KeySet{})
	noError(t, err)
	noError(t, c.Update(&gallery.Cluster{Generation: 1, Keys: &gallery.ClusterKeys{Serial: 3, CA: gallery.KeySet{Active: next.Next}}}, nil))
	noError(t, os.WriteFile(c.dir.path(keyringFile), []byte("damaged"), 0o600))
	restarted := reopen(t, c)
	if noError(t, restarted.Update(original, nil)); !restarted.Current().CA.Equal(c.Current().CA) {
		t.Error("the node went back to the retired CA")
	}
}

func TestChecksumCoversFieldsOfANewerRelease(t *testing.T) {
	if _, err := decodeChecked(encodeChecked(map[string]any{"future": []int{1}}), new(Identity)); err != nil {
		t.Error(err)
	}
}

func FuzzDecodeChecked(f *testing.F) {
	f.Add(encodeChecked(Identity{Node: "a", Former: []string{"<b>"}}))
	f.Add([]byte("null"))
	f.Fuzz(func(t *testing.T, text []byte) {
		var id Identity
		if _, err := decodeChecked(text, &id); err == nil {
			_, err = decodeChecked(encodeChecked(id), &id)
			noError(t, err)
		}
	})
}
