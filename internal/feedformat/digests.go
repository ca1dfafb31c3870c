package feedformat

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"io"
	"regexp"
	"sync"

	"loggia/internal/digest"
)

// blockSize is the size of the reads of Compute, which holds two blocks.
const blockSize = 4 << 20

// Identity holds the immutable properties of an image version that its documents depend on.
type Identity struct {
	Image        string // the name of the image definition
	Version      string
	Architecture string // "Arm64" for 64-bit Arm; "x64" for x86-64
	Created      int64  // Unix seconds
}

// plainName matches text that needs no escaping inside double quotes, in JSON or in YAML.
var plainName = regexp.MustCompile(`^[\w.-]{1,255}$`)

func (id Identity) validate() error {
	if !plainName.MatchString(id.Image) || !plainName.MatchString(id.Version) || id.Created <= 0 ||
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

// Compute reads the qcow2 file of a version once, from start to end, and returns its digests.
func Compute(ctx context.Context, id Identity, qcow2 io.ReaderAt, size int64) (Digests, error) {
	if err := id.validate(); err != nil {
		return Digests{}, err
	}
	file256, file512, layer, incus := sha256.New(), sha512.New(), sha256.New(), sha256.New()
	layer.Write(layerPrefix(size))
	incus.Write(IncusMetadata(id))

	// One block is hashed while the next is read.
	var hashing sync.WaitGroup
	defer hashing.Wait()
	block, spare := make([]byte, min(blockSize, size)), make([]byte, min(blockSize, size))
	for offset := int64(0); offset < size; offset += blockSize {
		if err := ctx.Err(); err != nil {
			return Digests{}, err
		}
		data := block[:min(blockSize, size-offset)]
		if n, err := qcow2.ReadAt(data, offset); n < len(data) {
			return Digests{}, fmt.Errorf("read the qcow2 file at offset %d: %w", offset, shortRead(err))
		}
		hashing.Wait()
		hashing.Go(func() {
			for _, h := range []hash.Hash{file256, file512, layer, incus} {
				h.Write(data)
			}
		})
		block, spare = spare, block
	}
	hashing.Wait()
	layer.Write(tarSuffix(size))
	return Digests{Size: size, SHA256: digest.Digest(file256.Sum(nil)), SHA512: [sha512.Size]byte(file512.Sum(nil)),
		Layer: digest.Digest(layer.Sum(nil)), Incus: digest.Digest(incus.Sum(nil))}, nil
}

// shortRead returns the error to report for a read that ended before the declared size.
func shortRead(err error) error {
	if err == io.EOF {
		err = nil
	}
	return cmp.Or(err, io.ErrUnexpectedEOF)
}
