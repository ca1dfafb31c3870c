package status

import (
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
)

func TestBlockedRetentionIsAProblem(t *testing.T) {
	c := controllertest.NewCluster(t, time.Now, 1, command.CurrentVersion)
	publish := func(n int, regions ...gallery.RegionName) {
		c.AddDisk(n)
		c.Do(&command.VersionPut{Version: controllertest.Version(n, regions...)})
	}
	want := func(offline string, later time.Duration, text string) {
		t.Helper()
		var got []string
		for _, p := range retentionProblems(c.View(), time.Now().Add(later), []v1.Member{{Region: offline, Alive: "dead"}}) {
			got = append(got, p.Detail)
		}
		if all := strings.Join(got, "\n"); !strings.HasSuffix(all, text) || text == "" && all != "" {
			t.Errorf("with %s offline: %q, want %q", offline, got, text)
		}
	}
	publish(1, "a")
	publish(2, "a")
	image := *c.View().Image(controllertest.Image)
	image.Retention = gallery.RetentionPolicy{MaxVersions: 1, KeepUsed: time.Hour}
	c.Do(&command.ImagePut{Image: image})
	want("b", 0, "")
	want("a", 0, "1 version: a node in a has not reported its downloads")
	publish(3, "a", "b")
	want("c", 0, "")
	want("c", 2*retentionGrace, "1 version: versions are incomplete in b")
	want("b", 0, "versions are incomplete in b")
}
