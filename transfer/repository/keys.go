package repository

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"loggia/internal/digest"
	"loggia/transfer/pack"
)

// ErrKey is returned for a malformed key or prefix.
var ErrKey = errors.New("invalid repository key")

// Keys builds the object keys of one repository.
type Keys struct{ prefix string }

// NewKeys returns the Keys for a domain and slot. domain is a digest or UUID in lower-case hex.
func NewKeys(domain string, slot int) (Keys, error) {
	if len(domain) < 8 || len(domain) > 80 || slot < 0 || strings.Trim(domain, "0123456789abcdef-") != "" ||
		strings.HasPrefix(domain, "-") {
		return Keys{}, fmt.Errorf("%w: domain %q, slot %d", ErrKey, domain, slot)
	}
	return Keys{prefix: domain + "/" + strconv.Itoa(slot) + "/"}, nil
}

// Prefix returns the common prefix of the repository's keys.
func (k Keys) Prefix() string { return k.prefix }

func (k Keys) Pack(kind pack.Kind, epoch uint64, id digest.Digest) string {
	return k.Packs(kind, epoch) + id.String()
}

// Packs returns the key prefix of one epoch's packs of one kind.
func (k Keys) Packs(kind pack.Kind, epoch uint64) string { return k.under(byte(kind), epoch) }

func (k Keys) Segment(epoch uint64, id digest.Digest) string { return k.Segments(epoch) + id.String() }

// Segments returns the key prefix of one epoch's segments.
func (k Keys) Segments(epoch uint64) string { return k.under('i', epoch) }

func (k Keys) Version(epoch uint64, root digest.Digest) string {
	return k.under('v', epoch) + root.String()
}

func (k Keys) Checkpoint(epoch, seq uint64) string {
	return k.Checkpoints(epoch) + fmt.Sprintf("%016x", seq)
}

// Checkpoints returns the key prefix of one epoch's checkpoints.
func (k Keys) Checkpoints(epoch uint64) string { return k.under('u', epoch) }

// Condemned returns the key of a garbage collector's list of objects marked for deletion.
func (k Keys) Condemned(epoch uint64, id digest.Digest) string {
	return k.under('g', epoch) + id.String()
}

func (k Keys) under(kind byte, epoch uint64) string {
	return k.prefix + fmt.Sprintf("%c/%016x/", kind, epoch)
}

// name parses the digest that follows dir in key.
func name(key, dir string) (digest.Digest, error) {
	rest, ok := strings.CutPrefix(key, dir)
	if !ok {
		return digest.Digest{}, fmt.Errorf("%w: %q", ErrKey, key)
	}
	id, err := digest.Parse(rest)
	if err != nil {
		return id, fmt.Errorf("%w: %q: %w", ErrKey, key, err)
	}
	return id, nil
}
