package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node"
	"loggia/testing/harness/simnet"
)

// stoppedClusters are the fixtures of testdata/cluster.sh, of releases 0.1.0 and 0.9.0.
var stoppedClusters = []string{"1972e91-cluster", "2ed26e89-cluster"}

// eachStoppedCluster runs test with the 3 nodes of each fixture. None of them is started.
func eachStoppedCluster(t *testing.T, test func(t *testing.T, west, east, south *server)) {
	eachFixture(t, stoppedClusters, []string{"cluster"}, func(t *testing.T, f fixture) {
		synctest.Test(t, func(t *testing.T) {
			network := simnet.New(1, 10*time.Millisecond)
			var nodes []*server
			for i, region := range []string{"west", "east", "south"} {
				ip := fmt.Sprint("127.0.0.", i+1)
				nodes = append(nodes, newServerAt(t, f, network.Host(ip), map[string]string{
					"data": f.path(region + "/data"), "store-path": f.path(region + "/store"), "region": region,
					"listen": ip + ":21443", "gossip-listen": ip + ":21444",
				}))
			}
			test(t, nodes[0], nodes[1], nodes[2])
		})
	})
}

// startTogether starts nodes at the same time, and lets them run for 2 minutes.
func startTogether(t *testing.T, servers ...*server) (stop func()) {
	nodes, errs := make([]*node.Node, len(servers)), make([]error, len(servers))
	var starts sync.WaitGroup
	for i, s := range servers {
		starts.Go(func() { nodes[i], errs[i] = s.startNode() })
	}
	starts.Wait()
	check(t, errors.Join(errs...))
	<-time.After(2 * time.Minute)
	return func() {
		for _, n := range nodes {
			check(t, n.Stop())
		}
		<-time.After(time.Minute) // let connections drain
	}
}

func (s *server) operator() *client.Client { return s.client("west/data/admin.token") }

// checkUpgraded pulls every version from the node.
func (s *server) checkUpgraded() {
	status, err := s.operator().Status(s.t.Context())
	check(s.t, err)
	if status.ClusterVersion != command.CurrentVersion {
		s.t.Errorf("%s has cluster version %d", s.options.Region, status.ClusterVersion)
	}
	var versions []v1.Version
	check(s.t, json.Unmarshal(s.read(s.t, "versions.json"), &versions))
	if len(versions) != 3 {
		s.t.Fatalf("the fixture lists %d versions", len(versions))
	}
	for _, version := range versions {
		s.checkPull(s.operator(), "g", "i", version, s.line(s.t, "sha256/"+version.Name))
	}
}

func TestStoppedClusterOfAnOldReleaseServes(t *testing.T) {
	eachStoppedCluster(t, func(t *testing.T, west, east, south *server) {
		defer startTogether(t, west, east, south)()
		for _, s := range []*server{west, east, south} {
			s.checkUpgraded()
		}
	})
}

func TestOldClusterWaitsForItsLastMember(t *testing.T) {
	eachStoppedCluster(t, func(t *testing.T, west, east, south *server) {
		defer startTogether(t, west, east)()
		west.checkWaitsFor(south)
		defer startTogether(t, south)()
		south.checkUpgraded()
	})
}

func TestLostMemberIsRemovedBelowTheFloor(t *testing.T) {
	eachStoppedCluster(t, func(t *testing.T, west, east, south *server) {
		defer startTogether(t, west, east)()
		for _, s := range []*server{west, east} { // one of them forwards to the leader
			s.checkWaitsFor(south)
			s.checkBackup()
		}
		members, err := east.operator().Members(t.Context())
		check(t, err)
		for _, m := range members.Value {
			if m.Address == south.options.Advertise {
				check(t, east.operator().RemoveMember(t.Context(), m.ID))
			}
		}
		<-time.After(2 * time.Minute)
		west.checkUpgraded()
		east.checkUpgraded()
	})
}

// checkWaitsFor asserts that the node serves no data, and says which member it waits for.
func (s *server) checkWaitsFor(absent *server) {
	_, err := s.operator().Versions(s.t.Context(), "g", "i")
	if !errors.Is(err, gallery.ErrUnavailable) || !strings.Contains(err.Error(), "Waiting for "+absent.options.Advertise+":") {
		s.t.Errorf("a read below the floor: %v", err)
	}
	status, err := s.operator().Status(s.t.Context())
	check(s.t, err)
	pending := slices.ContainsFunc(status.Problems, func(p v1.Problem) bool { return p.Code == "upgrade-pending" })
	if status.ClusterVersion != s.released || !pending {
		s.t.Errorf("cluster version %d, with the problems %+v", status.ClusterVersion, status.Problems)
	}
}

// checkBackup asserts that a new backup has the release's cluster version, so that the release can restore it.
func (s *server) checkBackup() {
	body, err := s.operator().Backup(s.t.Context())
	check(s.t, err)
	defer body.Close()
	backup, err := io.ReadAll(body)
	check(s.t, err)
	if got := readBackup(s.t, backup).Cluster().Version; got != s.released {
		s.t.Errorf("the backup has cluster version %d, want %d", got, s.released)
	}
}
