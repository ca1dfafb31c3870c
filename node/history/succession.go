package history

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
)

// A store belongs to the highest generation, and any backup can be restored with a higher one. A cluster whose secrets
// were replaced therefore gives a store up only to a generation that proves its descent. That generation either has the
// cluster's secret, or has replaced it.

const purposeGeneration = "generation"

// contestMemory is how long a node reports that it has taken a store back.
const contestMemory = 24 * time.Hour

// FormerSecret returns the value for gallery.Cluster.FormerSecrets.
func FormerSecret(secret []byte) digest.Digest {
	return digest.Of([]byte(signer(secret).mac("replaced", "")))
}

func (g *Guard) generationMAC(generation uint64) string {
	return signer(g.o.Secret).mac(purposeGeneration, strconv.FormatUint(generation, 10))
}

// ProveGeneration returns the object that a node writes to a store before it records its generation there.
func (g *Guard) ProveGeneration(c *gallery.Cluster) []byte {
	lines := []string{g.generationMAC(c.Generation)}
	for _, former := range c.FormerSecrets {
		lines = append(lines, former.String())
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}

// IsSuccessor reports whether an object of ProveGeneration shows that a later generation descends from this cluster.
func (g *Guard) IsSuccessor(generation uint64, proof []byte) bool {
	lines := strings.Fields(string(proof))
	return slices.Contains(lines, g.generationMAC(generation)) || slices.Contains(lines, FormerSecret(g.o.Secret).String())
}

// NoteContested records that the node has taken a store back from a generation without a proof.
func (g *Guard) NoteContested(store string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.contested[store] = time.Now()
}

// Contested returns when the node last took each store back, for those within contestMemory.
func (g *Guard) Contested() map[string]time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.contested, func(_ string, at time.Time) bool { return time.Since(at) > contestMemory })
	return maps.Clone(g.contested)
}
