package simulation

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/node/member"
	"loggia/node/recovery"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/scale"
	"loggia/testing/harness/simnet"
)

// fetchFrom sends a GET request to one node.
func (c *cluster) fetchFrom(m *machine, path string) (status int, body string) {
	c.t.Helper()
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return c.regions[m.region].person.Dial(ctx, addr)
		},
	}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "https://"+m.conf.Advertise+path, nil)
	c.require(err)
	request.Header.Set("Authorization", "Bearer "+c.token)
	response, err := transport.RoundTrip(request)
	c.require(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	c.require(err)
	return response.StatusCode, string(text)
}

var linkAlarms = regexp.MustCompile(`(?m)^loggia_link_up.* 0$`)

// alarmsOf returns what a node says about failed links and about other nodes, in its status and its metrics.
func (c *cluster) alarmsOf(m *machine) (links, nodes []string) {
	c.t.Helper()
	_, body := c.fetchFrom(m, "/v1/status?versions=none")
	var status v1.Status
	c.require(json.Unmarshal([]byte(body), &status))
	for _, p := range status.Problems {
		switch {
		case p.Code == "link-down", p.Code == "store-down" && strings.Contains(p.Advice, "link"):
			links = append(links, p.Code+": "+p.Detail)
		case p.Code == "node-down":
			nodes = append(nodes, p.Node)
		}
	}
	_, metrics := c.fetchFrom(m, "/metrics")
	return append(links, linkAlarms.FindAllString(metrics, -1)...), nodes
}

// watchAbsence asserts for some time that the observers blame no link, and no node but those that are away.
func (c *cluster) watchAbsence(d time.Duration, observers []*machine, away ...*machine) (listed int) {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < d; <-time.After(2 * time.Second) {
		listed = 0
		for _, m := range observers {
			links, nodes := c.alarmsOf(m)
			listed += len(nodes)
			isAway := func(address string) bool {
				return slices.ContainsFunc(away, func(m *machine) bool { return m.conf.Advertise == address })
			}
			if wrong := append(links, slices.DeleteFunc(nodes, isAway)...); len(wrong) > 0 {
				c.t.Fatalf("after %v, %s says: %q", time.Since(began), m.name, wrong)
			}
		}
	}
	return listed
}

func TestAbsentNodeIsNoFailedLink(t *testing.T) {
	layouts := []struct {
		name        string
		nodes, away []string
	}{
		{"the sole voter", []string{"a1", "a2", "a3"}, []string{"a1"}},
		{"the leader", []string{"a1", "b1", "c1", "c2"}, []string{"a1"}},
		{"a voter and a non-voter", []string{"a1", "b1", "c1", "c2"}, []string{"c1", "c2"}},
	}
	for _, layout := range layouts[:scale.Of(1, len(layouts))] {
		t.Run(layout.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := found(t, 1, layout.nodes...)
				<-time.After(30 * time.Second)
				stays := func(m *machine) bool { return !slices.Contains(layout.away, m.name) }
				away := slices.DeleteFunc(slices.Clone(c.nodes), stays)
				others := slices.DeleteFunc(slices.Clone(c.nodes), func(m *machine) bool { return !stays(m) })
				for i, absence := range []time.Duration{14 * time.Second, 45 * time.Second} {
					for _, m := range away {
						c.kill(m)
						if i > 0 { // without power, it refuses no connection
							c.net.Isolate(m.ip)
						}
					}
					if listed := c.watchAbsence(absence, others, away...); i > 0 && listed < len(away)*len(others) {
						t.Errorf("after %v, there are only %d reports of node-down", absence, listed)
					}
					c.net.HealAll()
					for _, m := range away {
						c.start(m)
					}
					c.watchAbsence(10*time.Second, others, away...)
					for _, m := range away {
						c.ready(m)
					}
					if listed := c.watchAbsence(30*time.Second, c.nodes, c.nodes...); listed > 0 {
						t.Errorf("%d reports of node-down remain", listed)
					}
				}
			})
		})
	}
}

func TestFailedLinkIsNoAbsentNode(t *testing.T) {
	for name, fail := range map[string]func(c *cluster, voter, other *machine){
		"only another non-voter reaches the node": func(c *cluster, voter, other *machine) { c.net.Cut(voter.ip, other.ip) },
		"only gossip reaches the node": func(c *cluster, _, other *machine) {
			for _, m := range c.nodes {
				c.net.Filter(m.ip, other.ip, simnet.Filter{DropStreams: true})
				c.net.Filter(other.ip, m.ip, simnet.Filter{DropStreams: true})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := found(t, 1, "a1", "a2", "a3")
				<-time.After(30 * time.Second)
				fail(c, c.nodes[0], c.nodes[1])
				reported := func() error {
					for _, m := range c.nodes {
						links, nodes := c.alarmsOf(m)
						if len(nodes) > 0 {
							t.Fatalf("%s calls %v down", m.name, nodes)
						}
						if !strings.Contains(fmt.Sprint(links), "link-down") {
							return fmt.Errorf("%s says %q", m.name, links)
						}
					}
					return nil
				}
				began := time.Now()
				for reported() != nil && time.Since(began) < time.Minute {
					<-time.After(3 * time.Second)
				}
				t.Logf("reported after %v", time.Since(began))
				for range scale.Of(4, 24) {
					c.require(reported())
					<-time.After(5 * time.Second)
				}
			})
		})
	}
}

// The health check for pulls agrees with what a pull gets.
func TestPullCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1")
		b := c.nodes[1]
		expect := func(when string, want int, reason string) {
			t.Helper()
			c.await(time.Minute, when, func() error {
				if status, body := c.fetchFrom(b, "/pullz"); status != want || !strings.Contains(body, reason) {
					return fmt.Errorf("%d %s", status, body)
				}
				return nil
			})
		}
		expect("a healthy node", http.StatusOK, "ok")
		<-time.After(30 * time.Second)
		c.regions["b"].store.Add(faults.Rule{Err: errDead})
		<-time.After(2 * time.Minute)
		expect("another region in place of the store", http.StatusOK, "ok")
		c.net.Isolate(c.nodes[0].ip)
		expect("no data at all", http.StatusServiceUnavailable, "none of its stores")
		c.regions["b"].store.Heal()
		c.stop(b)
		c.start(b)
		expect("the start", http.StatusServiceUnavailable, "")
		expect("no quorum", http.StatusOK, "ok")
		if b.Ready() == nil {
			t.Error("the node has a leader")
		}

		c.stop(b)
		survivor, err := recovery.Open(member.Dir(b.conf.Data), slog.New(slog.DiscardHandler))
		c.require(err)
		plan, err := survivor.Plan([]string{"a"})
		c.require(err)
		plan.HoldDownloads = true
		c.require(errors.Join(survivor.Recover(plan), survivor.Close()))
		c.start(b)
		expect("held downloads", http.StatusOK, "ok")
	})
}
