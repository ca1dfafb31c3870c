package port

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func enabledBatching(conn net.Conn) *batchingConn {
	c := newBatchingConn(conn)
	c.enable()
	return c
}

// batchingPipe returns a connection, and a function that returns the bytes and the number of writes that have arrived.
func batchingPipe(t *testing.T) (*batchingConn, func() ([]byte, int)) {
	near, far := net.Pipe()
	t.Cleanup(func() { far.Close() })
	arrived := make(chan []byte, 100)
	go func() {
		for buffer := make([]byte, 1<<20); ; {
			n, err := far.Read(buffer)
			if err != nil {
				return
			}
			arrived <- bytes.Clone(buffer[:n])
		}
	}()
	return enabledBatching(near), func() (all []byte, writes int) {
		for synctest.Wait(); len(arrived) > 0; writes++ {
			all = append(all, <-arrived...)
		}
		return all, writes
	}
}

func TestBatchingJoinsOnlyBulkRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, arrived := batchingPipe(t)
		for _, step := range []struct {
			name   string
			frames int
			finish func()
			writes int
		}{
			{"the delay", 20, func() { time.Sleep(batchDelay) }, 3},
			{"a small record", 1, func() { c.Write(nil) }, 2},
			{"Close", 2, func() { c.Close() }, 1},
		} {
			var want []byte
			for i := range 2 * step.frames {
				record := bytes.Repeat([]byte{byte(i)}, []int{fullRecord + 22, 31}[i%2])
				if n, err := c.Write(record); n != len(record) || err != nil {
					t.Fatal(n, err)
				}
				want = append(want, record...)
			}
			step.finish()
			if got, writes := arrived(); !bytes.Equal(got, want) || writes != step.writes {
				t.Errorf("after %s: %d of %d bytes in %d writes, want %d", step.name, len(got), len(want), writes, step.writes)
			}
		}
	})
}

func TestBatchingWithAStalledClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		c, record := enabledBatching(near), make([]byte, fullRecord+22)
		c.Write(record)
		time.Sleep(2 * batchDelay) // the timer's write blocks
		began := time.Now()
		c.Close()
		if _, err := c.Write(record); err != io.ErrClosedPipe || time.Since(began) > 0 {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

func TestBatchingWriteBehindAStalledOneTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		c, record := enabledBatching(near), make([]byte, fullRecord+22)
		c.SetWriteDeadline(time.Now().Add(time.Minute))
		c.Write(record)
		<-time.After(2 * batchDelay) // the timer's write blocks
		if _, err := c.Write(record); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %v", err)
		}
	})
}
