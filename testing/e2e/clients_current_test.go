//go:build clients

package e2e

import (
	"os"
	"path/filepath"
	"testing"
)

// TestCurrentClients runs the clients that scripts/clients-current.sh installs.
func TestCurrentClients(t *testing.T) {
	installed := os.Getenv("LOGGIA_CURRENT_CLIENTS")
	if installed == "" {
		t.Fatal("LOGGIA_CURRENT_CLIENTS is not set: use make test-clients-current")
	}
	python := func(client string) string { return filepath.Join(installed, client, "bin", "python") }

	t.Run("CLI disks", func(t *testing.T) { azDisks(t, python("az")) })
	t.Run("CLI sharing", func(t *testing.T) { azSharing(t, python("az")) })
	t.Run("CLI templates", func(t *testing.T) { azTemplates(t, python("az")) })
	t.Run("galleries", func(t *testing.T) {
		s := newStage(t)
		sub, consumer, _ := s.secondTenant(t)
		s.env = append(s.env, "CONSUMER_ID="+consumer.ClientID, "CONSUMER_SECRET="+consumer.ClientSecret,
			"CONSUMER_SUBSCRIPTION="+sub.ID, "CONSUMER_TENANT="+sub.Tenant)
		for _, client := range []struct {
			name    string
			gallery string // where the client leaves a version to pull, if it does
			command []string
		}{
			{"CLI", "gal_keep", []string{python("az"), "az.py"}},
			{"Python", "keep_python", []string{python("sdk"), "current/story.py"}},
			{"Java", "keep_java", []string{"java", "-XX:TieredStopAtLevel=1", "-cp", installed + "/java/*", "current/java/Story.java"}},
			{"Ansible", "", []string{python("ansible"), "current/playbooks.py"}},
		} {
			t.Run(client.name, func(t *testing.T) {
				if s.story(t, client.command[0], client.command[1:]...); t.Failed() || client.gallery == "" {
					return
				}
				pulled := filepath.Join(t.TempDir(), "pulled.raw")
				s.at("east").ok(t, "pull", client.gallery+"/debian/1.0.0", "-o", pulled)
				same(t, s.disk, pulled)
			})
		}
	})
}
