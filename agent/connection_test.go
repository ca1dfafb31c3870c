package agent

import (
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"loggia/agent/uplink"
	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cluster/pki"
	"loggia/gallery"
)

const (
	firstNode   = "127.0.0.1:1"
	learnedNode = "127.0.0.1:3"
)

// tell makes the cluster announce its CAs and one node of another region.
func (c *fakeCluster) tell(region string, cas ...string) {
	c.change(func() {
		c.connection = &v1.Connection{Addresses: []v1.NodeAddress{{URL: "https://" + learnedNode, Region: "east"}}, CAs: cas,
			Region: "west", NodeRegion: region}
	})
}

func otherCA(t *testing.T) string { return clusterCA(t, "other", 0) }

func clusterCA(t *testing.T, cluster string, age time.Duration) string {
	ca, err := pki.NewCA(cluster, time.Now().Add(-age))
	if err != nil {
		t.Fatal(err)
	}
	return string(ca.CertPEM())
}

func TestLearnedAddressOutlastsTheFilesAndKeepsTheRegion(t *testing.T) {
	test(t, func(h *host) {
		h.access.Addresses = h.access.Addresses[:1]
		h.tell("west", h.access.CAPEM)
		h.release("1.0.0")
		h.once()
		h.tell("east", h.access.CAPEM)
		h.change(func() { h.frozen = firstNode })
		h.release("1.1.0")
		h.start()
		h.sleep(time.Minute)
		h.change(func() {
			known := h.report.Connection
			if h.report.Images[0].Current != "1.1.0" || h.report.Region != "west" || h.resolvedIn != "west" ||
				len(known.Addresses) != 2 || !slices.Equal(known.CAs, []string{client.Fingerprint(h.access.CAPEM)}) {
				h.t.Errorf("report %+v with %+v, resolved in %q", h.report, known, h.resolvedIn)
			}
			h.frozen = ""
		})
		h.sleep(4 * uplink.ReturnInterval)
		h.change(func() {
			if h.polledAt != firstNode {
				h.t.Errorf("the agent stays at %s", h.polledAt)
			}
		})
	})
}

func TestAgentLeavesACutOffNodeOnlyForOneThatWorks(t *testing.T) {
	const secondNode = "127.0.0.1:2"
	test(t, func(h *host) {
		expect := func(node, version string) {
			h.t.Helper()
			h.change(func() {
				if h.polledAt != node || h.report.Images[0].Current != version {
					h.t.Errorf("the agent reports %s at %s, want %s at %s", h.report.Images[0].Current, h.polledAt, version, node)
				}
			})
		}
		h.change(func() { h.cutOff, h.frozen = firstNode, secondNode })
		h.start()
		for minor := range 20 {
			version := fmt.Sprintf("1.%d.0", minor)
			h.release(version)
			h.sleep(7 * time.Second)
			expect(firstNode, version)
		}
		h.change(func() { h.frozen = "" })
		h.sleep(2 * uplink.ReturnInterval)
		expect(secondNode, "1.19.0")
		h.change(func() { h.cutOff = "" })
		h.sleep(4 * uplink.ReturnInterval)
		expect(firstNode, "1.19.0")

		h.sleep(time.Second)
		h.change(func() { h.cutOff = firstNode })
		h.sleep(3 * time.Second) // the next long poll must not delay the move
		expect(secondNode, "1.19.0")
	})
}

func TestLearnedCAsAreTrustedUntilTheyAreRetired(t *testing.T) {
	test(t, func(h *host) {
		served, other := h.access.CAPEM, otherCA(h.t)
		h.tell("west", served, other)
		h.release("1.0.0")
		h.once()
		h.access.CAPEM = other // the file knows only a CA that the nodes do not use
		h.once()

		h.access.CAPEM = served
		h.tell("west", other)
		for range 2 {
			if err := h.run(h.t.Context(), true); !errors.Is(err, gallery.ErrUnavailable) {
				h.t.Fatalf("with the file's retired CA: %v", err)
			}
		}
		h.tell("west", served) // a restore
		h.must(os.Remove(filepath.Join(h.state, "connection.json")))
		h.once()
	})
}

func TestRetiredCAsOfTheFileAreDroppedAndOthersStay(t *testing.T) {
	test(t, func(h *host) {
		operators, foreign := h.access.CAPEM, clusterCA(h.t, "other", 3*time.Hour)
		retired, active, aborted := clusterCA(h.t, "own", 2*time.Hour), clusterCA(h.t, "own", time.Hour), clusterCA(h.t, "own", 0)
		h.access.CAPEM = operators + foreign + retired + active + aborted
		h.tell("west", active)
		h.release("1.0.0")
		for range 2 {
			h.once()
			if got := h.report.Connection.Configured.CAs; !slices.Equal(got, []string{client.Fingerprint(operators), client.Fingerprint(foreign)}) {
				h.t.Errorf("of its file, the agent trusts %q", got)
			}
		}
	})
}

func TestUnusableConnectionChangesNothing(t *testing.T) {
	test(t, func(h *host) {
		h.release("1.0.0")
		h.tell("west", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("no")})))
		h.once()
		h.must(os.WriteFile(filepath.Join(h.state, "connection.json"), []byte("{"), 0o600))
		h.once()
		if cas := h.report.Connection.CAs; len(cas) > 0 {
			h.t.Fatalf("reported %q", cas)
		}
	})
}

func TestAgentPrefersTheNodesOfItsRegion(t *testing.T) {
	home := v1.NodeAddress{URL: "https://" + learnedNode, Region: "east"}
	first := func(region string) []v1.NodeAddress {
		return []v1.NodeAddress{{URL: "https://" + firstNode, Region: region}}
	}
	for name, tc := range map[string]struct {
		told []v1.Connection // besides home, in successive runs
		want string
	}{
		"a node of another region":        {[]v1.Connection{{Addresses: first("west")}}, learnedNode},
		"a replaced node":                 {[]v1.Connection{{Addresses: first("east")}, {}}, learnedNode},
		"a balancer that leads elsewhere": {[]v1.Connection{{ServedFrom: "west"}}, learnedNode},
		"a balancer of the region":        {[]v1.Connection{{ServedFrom: "east"}}, firstNode},
		"the host's own addresses":        {[]v1.Connection{{Addresses: first("west"), ServedFrom: "west", Own: true}}, firstNode},
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(h *host) {
				h.access.Addresses = h.access.Addresses[:1]
				h.release("1.0.0")
				for _, c := range tc.told {
					c.Addresses, c.CAs, c.Region, c.NodeRegion = append(c.Addresses, home), []string{h.access.CAPEM}, "east", "east"
					h.change(func() { h.connection = &c })
					h.once()
				}
				expect := func(preferred bool, frozen string) {
					h.change(func() {
						if h.frozen = frozen; (h.polledAt == tc.want) != preferred || h.report.Region != "east" {
							h.t.Errorf("the agent polls %s for %s", h.polledAt, h.report.Region)
						}
					})
				}
				expect(true, tc.want)
				h.start()
				h.sleep(4 * uplink.ReturnInterval)
				expect(false, "")
				h.sleep(4 * uplink.ReturnInterval)
				expect(true, "")
			})
		})
	}
}
