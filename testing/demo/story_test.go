package main

import (
	"os/exec"
	"path/filepath"
	"testing"

	"loggia/testing/harness/disks"
	"loggia/testing/harness/seeded"
)

// The story fails unless both versions reach three regions, and are pulled byte for byte after the loss of their home region.
func TestPublishReplicateLoseARegionAndPull(t *testing.T) {
	dir := t.TempDir()
	s := &story{ctx: t.Context(), loggia: filepath.Join(dir, "loggia"), userImage: filepath.Join(dir, "disk.raw")}
	if out, err := exec.Command("go", "build", "-ldflags=-s", "-o", s.loggia, "loggia/cmd/loggia").CombinedOutput(); err != nil {
		t.Fatalf("build the program under test: %v\n%s", err, out)
	}
	if err := disks.Random(s.userImage, 8<<20, seeded.Seed(t)); err != nil {
		t.Fatal(err)
	}
	if err := run(s, false); err != nil {
		t.Fatal(err)
	}
}
