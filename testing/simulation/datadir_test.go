//go:build full

package simulation

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/node/member"
	"loggia/node/recovery"
	"loggia/testing/harness/seeded"
)

// TestChangedByteStaysOnItsNode damages each file of a voter in turn. That voter has the longest log, and at first only
// one other runs, so it wins the election if it starts at all.
func TestChangedByteStaysOnItsNode(t *testing.T) {
	random := seeded.Rand(t)
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1", "c1")
		victim, behind, witness := c.nodes[0], c.nodes[1], c.nodes[2]
		c.prepare()
		c.giveSnapshots()
		in := func(m *machine, use func(*client.Client)) {
			cl := c.client(m.region)
			defer cl.Close()
			use(cl)
		}
		var version *entry
		in(victim, func(cl *client.Client) { version = c.publishTo(cl, 1, "a", "b", "c") })
		var acknowledged []string
		write := func(cl *client.Client) {
			name := "written" + strings.Repeat("x", len(acknowledged))
			c.require(c.within(time.Minute, func() error {
				_, err := cl.PutGallery(t.Context(), v1.Gallery{Name: name}, client.Precondition{})
				return err
			}))
			acknowledged = append(acknowledged, name)
		}
		var files []string
		c.require(filepath.WalkDir(victim.conf.Data, func(path string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				files = append(files, path)
			}
			return err
		}))
		if !slices.ContainsFunc(files, func(path string) bool { return filepath.Base(path) == "meta.json" }) {
			t.Fatalf("no snapshot among %v", files)
		}
		for _, path := range files {
			c.powerOff(behind)
			in(victim, write)
			c.powerOff(witness, victim)
			intact, err := os.ReadFile(path)
			if !errors.Is(err, fs.ErrNotExist) { // a cached file may be gone
				c.require(err)
				c.require(os.WriteFile(path, changeByte(intact, random.IntN), 0o600))
			}
			refusal := c.tryStart(victim)
			c.note("%s: refusal: %v", path, refusal)
			if c.start(behind); refusal == nil {
				c.ready(behind)
			} else if !strings.Contains(refusal.Error(), filepath.Base(path)) {
				t.Errorf("the error does not name %s", path)
			}
			c.start(witness)
			in(behind, write)
			for _, m := range c.nodes {
				if m.Node == nil {
					continue
				}
				c.ready(m)
				in(m, func(cl *client.Client) {
					galleries, err := cl.Galleries(t.Context())
					c.require(errors.Join(err, c.same(t.Context(), cl, version)))
					for _, name := range acknowledged {
						if !slices.ContainsFunc(galleries.Value, func(g v1.Gallery) bool { return g.Name == name }) {
							t.Fatalf("after damage to %s, %s lacks gallery %s", path, m.name, name)
						}
					}
				})
			}
			if refusal != nil {
				c.require(os.WriteFile(path, intact, 0o600))
				c.start(victim)
				c.ready(victim)
			}
		}
	})
}

// changeByte changes the byte that is known to do the most harm in a file, or else a random one. A log also has stale
// copies of its entries, so each occurrence changes.
func changeByte(content []byte, intN func(int) int) []byte {
	for _, before := range []string{`"Index":`, `"secret": "`, "written"} {
		if _, rest, _ := bytes.Cut(content, []byte(before)); len(rest) > 0 {
			return bytes.ReplaceAll(content, append([]byte(before), rest[0]), append([]byte(before), rest[0]+1))
		}
	}
	if content = bytes.Clone(content); len(content) > 0 {
		content[intN(len(content))]++
	}
	return content
}

// giveSnapshots recovers the first node, which is the quick way to a snapshot, and joins the others again.
func (c *cluster) giveSnapshots() {
	first, others := c.nodes[0], c.nodes[1:]
	c.powerOff(c.nodes...)
	survivor, err := recovery.Open(member.Dir(first.conf.Data), slog.New(slog.DiscardHandler))
	c.require(err)
	plan, err := survivor.Plan([]string{"b", "c"})
	c.require(err)
	plan.HoldDownloads = false
	c.require(errors.Join(survivor.Recover(plan), survivor.Close()))
	c.start(first)
	c.ready(first)
	cl := c.client(first.region)
	defer cl.Close()
	for _, m := range others {
		token, err := cl.JoinToken(c.t.Context(), v1.JoinTokenRequest{Region: m.region, Seat: "voter", TTL: "1h"})
		c.require(errors.Join(err, os.RemoveAll(m.conf.Data)))
		m.conf.Cluster.Token = token.Token
		c.start(m)
		c.ready(m)
	}
	c.awaitGossip(cl, len(c.nodes))
}
