package config

import (
	"fmt"

	"go.yaml.in/yaml/v3"

	"loggia/internal/textinput"
)

// Bytes is a size, written as a number with an optional unit: 64MiB, 1.5GB, 4096. Case and the final B do not
// matter: G and GB are powers of 1000, Gi and GiB powers of 1024.
type Bytes int64

// ParseBytes parses a size in the syntax of Bytes.
func ParseBytes(s string) (Bytes, error) {
	n, err := textinput.ParseBytes(s)
	return Bytes(n), err
}

// UnmarshalYAML reads a size.
func (b *Bytes) UnmarshalYAML(n *yaml.Node) error {
	v, err := ParseBytes(n.Value)
	if err != nil {
		return fmt.Errorf("line %d: %w", n.Line, err)
	}
	*b = v
	return nil
}
