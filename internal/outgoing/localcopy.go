package outgoing

import (
	"bytes"
	"context"
	"os"
	"sync/atomic"
	"time"
)

const spaceCheckInterval = time.Second

// localCopy holds blocks of a remote file in an unlinked sparse file. It is dropped when the disk fails or runs low on space.
// A nil or dropped localCopy holds nothing. It is safe for concurrent use.
type localCopy struct {
	file     *os.File
	scratch  Scratch
	keepFree int64         // bytes
	stored   []atomic.Bool // by block

	alive  context.Context // its cause says why the copy was dropped
	cancel context.CancelCauseFunc
}

// newLocalCopy returns an empty copy of a file of the given size. The caller must drop it.
func newLocalCopy(scratch Scratch, size, keepFree int64) (*localCopy, error) {
	file, err := spoolIn(scratch.Dir)
	if err != nil {
		return nil, err
	}
	if err := file.Truncate(size); err != nil {
		file.Close()
		return nil, err
	}
	c := &localCopy{file: file, scratch: scratch, keepFree: keepFree, stored: make([]atomic.Bool, (size+blockSize-1)/blockSize)}
	c.alive, c.cancel = context.WithCancelCause(context.Background())
	go c.watchSpace()
	return c, nil
}

// watchSpace gives the space back when other writers need it, even if the copy is complete.
func (c *localCopy) watchSpace() {
	for {
		select {
		case <-c.alive.Done():
			return
		case <-time.After(spaceCheckInterval):
			c.drop(c.scratch.requireFree(c.keepFree))
		}
	}
}

// drop frees the file if cause is not nil. Reads and writes that are in progress may fail.
func (c *localCopy) drop(cause error) {
	if c != nil && cause != nil {
		c.cancel(cause)
		_ = c.file.Close() // its content is no longer needed
	}
}

// dropped returns the cause of the first drop, or nil.
func (c *localCopy) dropped() error {
	if c == nil {
		return nil
	}
	return context.Cause(c.alive)
}

func (c *localCopy) usable() bool { return c != nil && c.alive.Err() == nil }

func (c *localCopy) has(n int64) bool { return c.usable() && c.stored[n].Load() }

func (c *localCopy) complete() bool {
	if !c.usable() {
		return false
	}
	for n := range c.stored {
		if !c.stored[n].Load() {
			return false
		}
	}
	return true
}

// store writes block n, and reports whether it could.
func (c *localCopy) store(n int64, data []byte) bool {
	if !c.usable() {
		return false
	}
	err := c.scratch.requireFree(c.keepFree)
	isHole := data[0] == 0 && bytes.Equal(data[1:], data[:len(data)-1])
	if err == nil && !isHole {
		defer c.scratch.Space.MakeRoom(c.scratch.Dir, int64(len(data)))()
		_, err = c.file.WriteAt(data, n*blockSize)
	}
	c.drop(err)
	c.stored[n].Store(err == nil)
	return err == nil
}

// read fills p from an offset within one block, and reports whether it could.
func (c *localCopy) read(p []byte, at int64) bool {
	if !c.has(at / blockSize) {
		return false
	}
	_, err := c.file.ReadAt(p, at)
	c.drop(err)
	return err == nil
}
