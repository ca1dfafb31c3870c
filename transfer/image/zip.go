package image

import (
	"archive/zip"
	"errors"
	"io"
	"io/fs"
	"math"
	"strings"

	"loggia/diskformat"
	"loggia/transfer/codec"
	"loggia/transfer/codec/stream"
)

const maxZipDirectory = 8 << 20 // bytes

// zipMethods are the compression methods read in addition to store and deflate.
var zipMethods = map[uint16]stream.Kind{12: stream.Bzip2, 93: stream.Zstd, 95: stream.XZ}

func isZip(head []byte) bool {
	return hasMagic(head, 0, "PK\x03\x04") || hasMagic(head, 0, "PK\x05\x06")
}

func indexZip(src diskformat.Source, a *archive) error {
	in := &zipSource{src: src, indexing: true}
	r, err := zip.NewReader(in, src.Size())
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) { // names are not used as paths
		return in.explain(err)
	}
	in.indexing = false

	r.RegisterDecompressor(zip.Deflate, codec.Deflate{}.NewReader)
	for method, kind := range zipMethods {
		r.RegisterDecompressor(method, func(compressed io.Reader) io.ReadCloser {
			plain, _ := stream.NewReader(kind, compressed) // these kinds report errors from Read
			return plain
		})
	}

	unclaimed := uint64(src.Size())
	for _, f := range r.File {
		if f.CompressedSize64 > unclaimed {
			return refuse(diskformat.ErrInconsistent, "the members of the zip archive overlap, like those of an archive bomb")
		}
		unclaimed -= f.CompressedSize64

		m := &member{name: strings.ReplaceAll(f.Name, `\`, "/")}
		if mode := f.Mode(); mode.IsRegular() || mode.Type() == fs.ModeNamedPipe { // "zip f.zip -" records a pipe
			m.size = int64(min(f.UncompressedSize64, math.MaxInt64))
			m.open = func() (io.ReadCloser, error) { return in.open(f) }
		}
		if err := a.add(m); err != nil {
			return err
		}
	}
	return nil
}

// zipSource limits the memory that archive/zip uses for the directory. It also remembers read errors, so that they are
// not reported as a damaged archive.
type zipSource struct {
	src       diskformat.Source
	indexing  bool
	directory int // bytes read while indexing
	err       error
}

func (z *zipSource) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 || off >= z.src.Size() {
		return 0, io.EOF
	}
	n, err := z.src.ReadAt(p, off)
	if z.indexing {
		z.directory += n
		// archive/zip allocates for the member count in the zip64 end record before it reads any member.
		tooMany := n >= 40 && hasMagic(p, 0, "PK\x06\x06") && le.Uint64(p[32:]) > maxMembers
		if tooMany || z.directory > maxZipDirectory {
			n = 0
			err = errTooManyMembers
		}
	}
	if err != nil && err != io.EOF {
		z.err = err
	}
	return n, err
}

func (z *zipSource) explain(err error) error {
	if z.err != nil {
		return z.err
	}
	return refuse(diskformat.ErrInconsistent, "the zip archive is truncated or damaged (%v); download it again", err)
}

func (z *zipSource) open(f *zip.File) (io.ReadCloser, error) {
	if f.Flags&1 != 0 {
		return nil, refuse(diskformat.ErrEncrypted, "the zip archive is encrypted; extract it with unzip")
	}
	r, err := f.Open()
	if errors.Is(err, zip.ErrAlgorithm) {
		return nil, refuse(diskformat.ErrUnsupported, "zip compression method %d is not supported; extract it with 7z x", f.Method)
	}
	if err != nil {
		return nil, z.explain(err)
	}
	return zipMemberReader{r, z}, nil
}

type zipMemberReader struct {
	io.ReadCloser
	source *zipSource
}

func (r zipMemberReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		err = r.source.explain(err)
	}
	return n, err
}
