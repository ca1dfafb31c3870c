//go:build unix

package digest

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"loggia/testing/harness/seeded"
)

// The messages are in a read-only page between two inaccessible ones, so any write or stray read crashes the test.
func TestKernelsStayWithinTheirMessages(t *testing.T) {
	size := os.Getpagesize()
	pages, err := unix.Mmap(-1, 0, 3*size, unix.PROT_NONE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(pages)
	page := pages[size : 2*size]
	if err := unix.Mprotect(page, unix.PROT_READ|unix.PROT_WRITE); err != nil {
		t.Fatal(err)
	}
	copy(page, noise(seeded.Rand(t), size))
	if err := unix.Mprotect(page, unix.PROT_READ); err != nil {
		t.Fatal(err)
	}

	for n := range 5 * blockSize {
		var messages [][]byte
		for i := range 1 + n%maxLanes {
			messages = append(messages, page[size-n-i*blockSize:], page[:n+i])
		}
		checkSums(t, messages)
		checkStreams(t, messages, page[:n], page[size-n:])
	}
}
