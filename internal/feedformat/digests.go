// Package feedformat defines the frozen files and documents that feeds serve, and computes their digests.
//
// Clients pin these digests, so the bytes must never change. The package therefore writes tar, xz, JSON and YAML
// itself instead of using an encoder that a later release could alter. docs/reference/formats/feeds.md is the specification.
package feedformat

import (
	"cmp"
	"context"
	"crypto/sha512"
	"fmt"
	"hash"
	"io"
	"sync"

	"loggia/internal/digest"
	"loggia/internal/lazyregexp"
)

// blockSize is the size of the reads of a Hasher, which holds two blocks.
const blockSize = 4 << 20

// Identity holds the immutable properties of an image version that its documents depend on.
type Identity struct {
	Image        string // the name of the image definition
	Version      string
	Architecture string // "Arm64" for 64-bit Arm; "x64" for x86-64
	Created      int64  // Unix seconds
}

// plainName matches text that needs no escaping inside double quotes, in JSON or in YAML.
var plainName = lazyregexp.New(`^[\w.-]{1,255}$`)

func (id Identity) validate() error {
	if !plainName().MatchString(id.Image) || !plainName().MatchString(id.Version) || id.Created <= 0 ||
		id.Architecture != "x64" && id.Architecture != "Arm64" {
		return fmt.Errorf("feed formats cannot describe %+v", id)
	}
	return nil
}

// OCIArchitecture returns the architecture as OCI names it.
func (id Identity) OCIArchitecture() string {
	if id.Architecture == "Arm64" {
		return "arm64"
	}
	return "amd64"
}

// KernelArchitecture returns the architecture as Linux, Incus and Ironic name it.
func (id Identity) KernelArchitecture() string {
	if id.Architecture == "Arm64" {
		return "aarch64"
	}
	return "x86_64"
}

// Digests are the values that require reading the whole disk. All other digests follow from these and the Identity.
type Digests struct {
	Size   int64             // of the qcow2 file
	SHA256 digest.Digest     // of the qcow2 file
	SHA512 [sha512.Size]byte // of the qcow2 file
	Layer  digest.Digest     // of the containerDisk layer
	Incus  digest.Digest     // of the Incus metadata followed by the qcow2 file
}

// Parts selects some of the Digests.
type Parts uint8

// The parts of Digests.
const (
	FileSums Parts = 1 << iota // SHA256 and SHA512
	LayerSum
	IncusSum

	AllSums = FileSums | LayerSum | IncusSum
)

// Hasher computes the Digests of a version by reading its qcow2 file once, from start to end. It holds no buffers
// between calls of Advance, so a caller can interleave many Hashers with little memory.
type Hasher struct {
	qcow2                 io.ReaderAt
	offset, size          int64
	file256, layer, incus *digest.Stream
	file512               hash.Hash

	parts Parts   // that are computed
	known Digests // has the others
}

// NewHasher returns a Hasher at the start of a file.
func NewHasher(id Identity, qcow2 io.ReaderAt, size int64) (*Hasher, error) {
	if err := id.validate(); err != nil {
		return nil, err
	}
	return &Hasher{
		qcow2:   qcow2,
		size:    size,
		file256: digest.NewStream(nil),
		layer:   digest.NewStream(layerPrefix(size)),
		incus:   digest.NewStream(IncusMetadata(id)),
		file512: sha512.New(),
		parts:   AllSums,
	}, nil
}

// Skip makes the Hasher take some parts of its result from known. Call it before Advance.
func (h *Hasher) Skip(parts Parts, known Digests) {
	h.parts = AllSums &^ parts
	h.known = known
}

// streams returns the SHA-256 streams that are computed.
func (h *Hasher) streams() (streams []*digest.Stream) {
	if h.parts&FileSums != 0 {
		streams = append(streams, h.file256)
	}
	if h.parts&LayerSum != 0 {
		streams = append(streams, h.layer)
	}
	if h.parts&IncusSum != 0 {
		streams = append(streams, h.incus)
	}
	return streams
}

// Advance hashes up to limit more bytes. It returns the digests at the end of the file, and nil before. Do not call it
// again after it has returned digests or an error.
func (h *Hasher) Advance(ctx context.Context, limit int64) (*Digests, error) {
	// One block is hashed while the next is read.
	var hashing sync.WaitGroup
	defer hashing.Wait()

	length := min(limit, h.size-h.offset)
	block := make([]byte, min(blockSize, length))
	spare := make([]byte, min(blockSize, length))
	for end := h.offset + length; h.offset < end; block, spare = spare, block {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		data := block[:min(blockSize, end-h.offset)]
		if n, err := h.qcow2.ReadAt(data, h.offset); n < len(data) {
			return nil, fmt.Errorf("read the qcow2 file at offset %d: %w", h.offset, shortRead(err))
		}
		h.offset += int64(len(data))

		hashing.Wait()
		hashing.Go(func() { digest.WriteAll(h.streams(), data) })
		if h.parts&FileSums != 0 {
			hashing.Go(func() { h.file512.Write(data) })
		}
	}
	hashing.Wait()

	if h.offset < h.size {
		return nil, nil
	}
	return h.result(), nil
}

func (h *Hasher) result() *Digests {
	sums := h.known
	sums.Size = h.size
	if h.parts&FileSums != 0 {
		sums.SHA256 = h.file256.Sum()
		sums.SHA512 = [sha512.Size]byte(h.file512.Sum(nil))
	}
	if h.parts&LayerSum != 0 {
		h.layer.Write(tarSuffix(h.size))
		sums.Layer = h.layer.Sum()
	}
	if h.parts&IncusSum != 0 {
		sums.Incus = h.incus.Sum()
	}
	return &sums
}

// shortRead returns the error to report for a read that ended before the declared size.
func shortRead(err error) error {
	if err == io.EOF {
		err = nil
	}
	return cmp.Or(err, io.ErrUnexpectedEOF)
}
