package doctor

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/dev"
)

func TestRunAgainstACluster(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	options := dev.Options{Regions: "west", Zones: 1, Log: io.Discard, LogLevel: "error", GCPeriod: time.Hour}
	err := dev.Run(ctx, options, func(cluster dev.Cluster) error {
		defer stop()
		expect := func(caFile string, wants ...string) {
			t.Helper()
			findings, err := Run(ctx, Options{Addresses: cluster.URLs, CACert: caFile, Timeout: 5 * time.Minute,
				Connect: func([]string) (*client.Client, error) { return cluster.Client() }})
			for _, want := range wants {
				if err != nil || !strings.Contains(fmt.Sprint(findings), want) {
					t.Errorf("no %q in %v, %v", want, findings, err)
				}
			}
		}
		expect(cluster.CAFile, "ok connection", "ok certificate cluster CA", "ok clock", "warning quorum", "store west/main")
		expect("", "failed certificate", "--cacert", "skipped cluster")
		cluster.Token = "wrong"
		expect(cluster.CAFile, "failed cluster token", "loggia login")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
