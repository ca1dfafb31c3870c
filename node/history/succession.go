package history

import (
	"strconv"
	"strings"

	"loggia/gallery"
	"loggia/internal/digest"
)

// A store belongs to the highest generation. After new secrets, a node of release 0.10.0 yields only to a generation that
// proves its descent, by having the cluster's secret or having replaced it. The proof is written for such nodes alone.

const purposeGeneration = "generation"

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
