//go:build hosts

package hosts

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"testing"
)

// runLostState moves and then deletes the agent's state, each time before the current version is revoked.
func runLostState(t *testing.T, p platform) {
	c := startCluster(t)
	s := newScenario(t, c, p, "lost")
	s.converge = func(want listing) { s.killAndResume(0, want) }
	for _, version := range []string{"1.0.0", "2.0.0"} {
		c.release(t, s.image, version)
		s.agent.converge(t)
	}
	state, revoked := filepath.Join(s.agent.dir, "state"), p.revokedState()
	config, err := os.ReadFile(s.agent.config)
	must(t, err)
	must(t, os.Rename(state, state+"-moved"))
	must(t, os.WriteFile(s.agent.config, bytes.Replace(config, []byte(state), []byte(state+"-moved"), 1), 0o600))
	c.loggia(t, "version", "revoke", "g/lost/2.0.0", "--reason", "bad")
	s.expect("move the state", "1.0.0", map[string]string{"1.0.0": usable, "2.0.0": revoked})

	must(t, os.RemoveAll(state+"-moved"))
	c.loggia(t, "version", "revoke", "g/lost/1.0.0", "--reason", "bad")
	s.expect("lose the state", "", map[string]string{"1.0.0": revoked, "2.0.0": revoked})
}

func TestIncusLostState(t *testing.T) {
	t.Parallel()
	runLostState(t, startIncus(t))
}

func TestLibvirtLostState(t *testing.T) {
	t.Parallel()
	runLostState(t, startLibvirt(t))
}

// Release 0.4.0 imported images without the marker.
func TestIncusMarksEarlierImages(t *testing.T) {
	t.Parallel()
	c, h := startCluster(t), startIncus(t)
	c.loggia(t, "image", "create", "g/debian")
	a := c.addAgent(t, "debian", h.setup(t))
	c.release(t, "debian", "1.0.0")
	a.converge(t)
	before := h.find(t, "debian", "1.0.0")
	h.incus(t, "image", "unset-property", before.Fingerprint, "loggia.object")
	if maps.Equal(h.find(t, "debian", "1.0.0").Properties, before.Properties) {
		t.Fatal("the marker is still there")
	}
	a.converge(t)
	if after := h.find(t, "debian", "1.0.0"); !maps.Equal(after.Properties, before.Properties) {
		t.Errorf("the properties are %v, want %v", after.Properties, before.Properties)
	}
}
