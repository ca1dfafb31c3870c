//go:build clients

package e2e

import (
	"os"
	"path/filepath"
	"testing"
)

// TestDotnetClient runs the story that scripts/clients-dotnet.sh builds.
func TestDotnetClient(t *testing.T) {
	built := os.Getenv("LOGGIA_DOTNET_CLIENT")
	if built == "" {
		t.Fatal("LOGGIA_DOTNET_CLIENT is not set: use make test-clients-dotnet")
	}
	s := newStage(t)
	sub, consumer, _ := s.secondTenant(t)
	s.storyWith(t, []string{"CONSUMER_ID=" + consumer.ClientID, "CONSUMER_SECRET=" + consumer.ClientSecret,
		"CONSUMER_SUBSCRIPTION=" + sub.ID, "CONSUMER_TENANT=" + sub.Tenant, "STORY_DISK=" + s.disk,
		"SSL_CERT_FILE=" + s.vars["LOGGIA_CACERT"], "DOTNET_CLI_TELEMETRY_OPTOUT=1"},
		filepath.Join(built, "dotnet"), filepath.Join(built, "story", "Story.dll"))
}
