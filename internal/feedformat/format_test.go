package feedformat_test

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha512"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"loggia/internal/digest"
	"loggia/internal/feedformat"
	"loggia/transfer/codec/xz"
)

func randomBytes(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b) // never fails
	return b
}

func layerOf(file io.ReaderAt, size int64) *io.SectionReader {
	return io.NewSectionReader(feedformat.Layer(file, size), 0, feedformat.LayerSize(size))
}

func TestDigestsMatchTheServedBytes(t *testing.T) {
	for _, size := range []int64{0, 1, 512, 4 << 20, 9<<20 + 7} {
		data := randomBytes(int(size))
		file := io.NewSectionReader(bytes.NewReader(data), 0, size)
		want := feedformat.Digests{Size: size, SHA256: digest.Of(data), SHA512: sha512.Sum512(data),
			Layer: hashOf(t, layerOf(file, size)), Incus: digest.Of(append(feedformat.IncusMetadata(identity), data...))}
		if got := compute(t, identity, file); got != want {
			t.Errorf("%d bytes: got %+v, want %+v", size, got, want)
		}
	}
}

func TestComputeFails(t *testing.T) {
	short := strings.NewReader("short")
	if _, err := hashInTurns(t.Context(), identity, short, 6); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a short file: %v", err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := hashInTurns(canceled, identity, short, 5); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled context: %v", err)
	}
	for _, change := range []func(*feedformat.Identity){
		func(id *feedformat.Identity) { id.Image = `a"b` },
		func(id *feedformat.Identity) { id.Version = "" },
		func(id *feedformat.Identity) { id.Architecture = "riscv64" },
		func(id *feedformat.Identity) { id.Created = 0 },
	} {
		id := identity
		change(&id)
		if _, err := hashInTurns(t.Context(), id, short, 5); err == nil {
			t.Errorf("%+v was accepted", id)
		}
	}
}

func TestLayerIsAContainerDisk(t *testing.T) {
	for _, size := range []int64{1, 65536, 8<<30 - 1, 8 << 30, 64 << 40} {
		archive := tar.NewReader(layerOf(patternDisk{{0, size}}, size))
		for _, want := range []tar.Header{
			{Name: "disk/", Typeflag: tar.TypeDir, Mode: 0o555},
			{Name: "disk/disk.img", Typeflag: tar.TypeReg, Mode: 0o444, Size: size},
		} {
			h, err := archive.Next()
			if err != nil || h.Name != want.Name || h.Typeflag != want.Typeflag || h.Mode != want.Mode || h.Size != want.Size ||
				h.Uid != 107 || h.Gid != 107 {
				t.Fatalf("%d bytes: got %+v, %v; want %+v", size, h, err, want)
			}
		}
		if _, err := archive.Next(); err != io.EOF {
			t.Errorf("%d bytes: after the disk: %v", size, err)
		}
	}
}

func TestLayerRanges(t *testing.T) {
	data := randomBytes(700)
	layer := feedformat.Layer(bytes.NewReader(data), 700)
	whole, err := io.ReadAll(io.NewSectionReader(layer, 0, 1<<20))
	if err != nil || int64(len(whole)) != feedformat.LayerSize(700) || !bytes.Equal(whole[1024:1724], data) {
		t.Fatalf("read %d bytes, %v", len(whole), err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		offset, length := random.IntN(len(whole)+100), 1+random.IntN(len(whole))
		got, want := bytes.Repeat([]byte{0xff}, length), make([]byte, length)
		n, err := layer.ReadAt(got, int64(offset))
		wantN, wantErr := bytes.NewReader(whole).ReadAt(want, int64(offset))
		if err != wantErr || !bytes.Equal(got[:n], want[:wantN]) {
			t.Fatalf("%d bytes at %d: got %d, %v; want %d, %v", length, offset, n, err, wantN, wantErr)
		}
	}
	if err := iotest.TestReader(layerOf(bytes.NewReader(data), 700), whole); err != nil {
		t.Error(err)
	}
	if _, err := io.ReadAll(layerOf(bytes.NewReader(data), 701)); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a short file must not be padded: %v", err)
	}
}

func TestIncusMetadata(t *testing.T) {
	compressed := feedformat.IncusMetadata(identity)
	unpacked, err := io.ReadAll(xz.NewReader(bytes.NewReader(compressed), 1<<20))
	if err != nil {
		t.Fatal(err)
	}
	archive := tar.NewReader(bytes.NewReader(unpacked))
	if h, err := archive.Next(); err != nil || h.Name != "metadata.yaml" {
		t.Fatalf("got %+v, %v", h, err)
	}
	const want = `architecture: "x86_64"
creation_date: 1767225600
properties:
  architecture: "x86_64"
  description: "Debian_12 2026.01.5"
  os: "Debian_12"
  release: "2026.01.5"
`
	if text, err := io.ReadAll(archive); err != nil || string(text) != want {
		t.Errorf("got %q, %v", text, err)
	}
}

func TestOCIDocumentsReferToEachOther(t *testing.T) {
	type descriptor struct {
		MediaType, Digest string
		Size              int64
	}
	type document struct {
		MediaType         string
		Config            descriptor
		Manifests, Layers []descriptor
	}
	describe := func(d feedformat.Document) descriptor {
		return descriptor{d.MediaType, "sha256:" + digest.Of(d.Body).String(), int64(len(d.Body))}
	}
	parse := func(d feedformat.Document) (parsed document) {
		if err := json.Unmarshal(d.Body, &parsed); err != nil || parsed.MediaType != d.MediaType {
			t.Fatalf("%s: %v", d.Body, err)
		}
		return parsed
	}
	d := compute(t, identity, patternDisk{}.qcow2(t, 1<<20))
	o := feedformat.NewOCIImage(identity, d)
	index, containerDisk, artifact := parse(o.Index), parse(o.ContainerDisk), parse(o.Artifact)
	for i, pair := range [][2]descriptor{
		{index.Manifests[0], describe(o.ContainerDisk)},
		{index.Manifests[1], describe(o.Artifact)},
		{containerDisk.Config, describe(o.Config)},
		{artifact.Config, describe(o.EmptyConfig)},
		{containerDisk.Layers[0], {"application/vnd.oci.image.layer.v1.tar", "sha256:" + d.Layer.String(), d.Size + 2048}},
		{artifact.Layers[0], {"application/x-qemu-disk", "sha256:" + d.SHA256.String(), d.Size}},
	} {
		if pair[0] != pair[1] {
			t.Errorf("descriptor %d: got %+v, want %+v", i, pair[0], pair[1])
		}
	}
}
