package httpclient

import (
	"bytes"
	"io"
	"net"
	"testing"
)

// counted counts its reads and limits the bytes that each returns.
type counted struct {
	net.Conn
	r     io.Reader
	most  int
	reads int
}

func (c *counted) Read(b []byte) (int, error) {
	c.reads++
	return c.r.Read(b[:min(len(b), c.most)])
}

func TestBufferedConn(t *testing.T) {
	data := bytes.Repeat([]byte("some bytes "), 100_000)
	for _, tc := range []struct {
		name  string
		most  int // bytes available per read
		reads int
	}{
		{"much is there", len(data), len(data)/readAhead + 2}, // the last read returns EOF
		{"little is there", 1000, len(data)/1000 + 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := &counted{r: bytes.NewReader(data), most: tc.most}
			got, a := []byte{}, newBufferedConn(c)
			for b := make([]byte, 4096); ; {
				n, err := a.Read(b) // as TLS reads
				got = append(got, b[:n]...)
				if err == io.EOF {
					break
				}
				if err != nil {
					t.Fatal(err)
				}
				if n == 0 {
					t.Fatal("no byte, no error")
				}
			}
			if !bytes.Equal(got, data) {
				t.Errorf("%d bytes of %d, or others", len(got), len(data))
			}
			if c.reads > tc.reads {
				t.Errorf("read %d times, want %d at most", c.reads, tc.reads)
			}
		})
	}
}

// A read must return the available bytes without waiting to fill the buffer.
func TestBufferedConnReturnsPartialReads(t *testing.T) {
	here, there := net.Pipe()
	defer here.Close()
	defer there.Close()
	go func() { _, _ = there.Write([]byte("first")) }()
	b := make([]byte, 4096)
	if n, err := newBufferedConn(here).Read(b); err != nil || string(b[:n]) != "first" {
		t.Errorf("got %q, %v", b[:n], err)
	}
}
