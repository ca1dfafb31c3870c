package stream

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"errors"
	"io"
)

const (
	errBzip2Magic = bzip2.StructuralError("bad magic value in continuation file")

	// maxPadding limits the trailing zeros to one tar record. More zeros could be the unwritten end of a preallocated
	// download, and lz4 cannot detect that in a frame without a checksum.
	maxPadding = 10 << 10
)

// paddedReader treats zeros after the last compressed stream as the end of the file. bsdtar pads its output that way
// when it writes to a pipe.
type paddedReader struct {
	decoder   io.Reader
	in        *paddedInput
	errMagic  error // the decoder's error for a stream without its magic
	magicSize int
}

func (r paddedReader) Read(p []byte) (int, error) {
	n, err := r.decoder.Read(p)
	if errors.Is(err, r.errMagic) && r.in.zeros >= r.magicSize && r.in.restIsPadding() {
		err = io.EOF
	}
	return n, err
}

// paddedInput counts the zeros at the end of what a decoder has consumed. As an io.ByteReader, it keeps the decoder
// from reading ahead.
type paddedInput struct {
	r     *bufio.Reader
	zeros int
}

func newPaddedInput(r io.Reader) *paddedInput { return &paddedInput{r: bufio.NewReader(r)} }

func (in *paddedInput) Read(p []byte) (int, error) {
	n, err := in.r.Read(p)
	data := len(bytes.TrimRight(p[:n], "\x00"))
	if data > 0 {
		in.zeros = 0
	}
	in.zeros += n - data
	return n, err
}

func (in *paddedInput) ReadByte() (byte, error) {
	b, err := in.r.ReadByte()
	if b != 0 {
		in.zeros = 0
	} else if err == nil {
		in.zeros++
	}
	return b, err
}

// restIsPadding reports whether the input ends after at most maxPadding more zeros.
func (in *paddedInput) restIsPadding() bool {
	for range maxPadding + 1 {
		if b, err := in.ReadByte(); b != 0 || err != nil {
			return err == io.EOF
		}
	}
	return false
}
