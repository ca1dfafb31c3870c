package bare

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"

	"golang.org/x/sync/errgroup"
)

// line is a connection with TLS to oneself, as one lies between a client and its node. It is for one goroutine.
type line struct {
	near, far net.Conn
	came      []byte
}

func newLine() (*line, error) {
	own, err := certificate()
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer l.Close()
	near, err := net.Dial(l.Addr().Network(), l.Addr().String())
	if err != nil {
		return nil, err
	}
	far, err := l.Accept()
	if err != nil {
		return nil, errors.Join(err, near.Close())
	}
	return &line{
		near: tls.Client(near, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13}), // both ends are this process
		far:  tls.Server(far, &tls.Config{Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS13}),
	}, nil
}

// carry sends b and returns what arrived, which is valid until the next call.
func (l *line) carry(b []byte) ([]byte, error) {
	l.came = slices.Grow(l.came[:0], len(b))[:len(b)]
	var sending errgroup.Group
	sending.Go(func() error {
		_, err := l.near.Write(b)
		return err
	})
	_, err := io.ReadFull(l.far, l.came)
	if err != nil {
		l.far.Close() // ends the Write
	}
	return l.came, errors.Join(err, sending.Wait())
}

func (l *line) close() {
	l.near.Close()
	l.far.Close()
}
