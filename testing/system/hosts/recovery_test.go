//go:build hosts

package hosts

import (
	"bytes"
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
