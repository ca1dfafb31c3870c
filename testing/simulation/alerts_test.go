package simulation

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	"loggia/blobstore"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/testing/harness/faults"
)

// exportedAlerts returns the status and the code of each event in an export's file.
func (c *cluster) exportedAlerts(path string) (alerts []string) {
	c.t.Helper()
	content, err := os.ReadFile(path)
	c.require(err)
	for line := range strings.Lines(string(content)) {
		var e gallery.Event
		c.require(json.Unmarshal([]byte(line), &e))
		alerts = append(alerts, e.Status+" "+e.Code)
	}
	return alerts
}

// The leader that has announced an outage is not the one that sees its end.
func TestOutageIsTwoAlertsAcrossAChangeOfLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "alerts")
		c := foundWith(t, 1, func(m *machine, _ *region) {
			m.conf.Activity.Destinations = []config.ActivityDestination{{Name: "team", File: file}}
		}, "a1", "b1", "c1")
		c.require(os.WriteFile(file, nil, 0o600))
		c.prepare()
		cl := c.client("a")
		defer cl.Close()
		c.publishTo(cl, 1, "a", "b", "c")
		_, err := cl.ARM(t.Context(), client.ARMRequest{
			Method:     http.MethodPut,
			Path:       "/providers/" + gallery.DiagnosticSettingType + "/team",
			APIVersion: "2021-05-01-preview",
			Body:       json.RawMessage(`{"properties": {"storageAccountId": "team", "logs": [{"category": "Alert", "enabled": true}]}}`),
		}, nil)
		c.require(err)

		var want []string
		expect := func(more ...string) {
			t.Helper()
			want = append(want, more...)
			check := func() error {
				if got := c.exportedAlerts(file); !slices.Equal(got, want) {
					return fmt.Errorf("got %q, want %q", got, want)
				}
				return nil
			}
			c.await(4*time.Minute, "the alerts", check)
			<-time.After(2 * time.Minute)
			c.require(check())
		}
		expect()

		c.regions["c"].store.Add(faults.Rule{Err: blobstore.ErrUnavailable})
		expect("Failed store-down")
		c.require(cl.TransferLeadershipTo(t.Context(), "b"))
		expect()
		c.kill(c.nodes[1]) // the leader, which is back before its absence is worth an alert
		c.start(c.nodes[1])
		expect()
		c.regions["c"].store.Heal()
		expect("Succeeded store-down")

		c.require(cl.TransferLeadershipTo(t.Context(), "b"))
		c.kill(c.nodes[1]) // takes its store, a vote and the leadership along
		expect("Failed node-down")
		c.start(c.nodes[1])
		expect("Succeeded node-down")
	})
}
