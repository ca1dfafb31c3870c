package bare

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
)

// relayed is blind by way of two nodes: whoever reads from a is not who writes to b, a connection with TLS lies between them, and what
// arrives is hashed once. It is the least that a copy does that goes from node to node and believes nobody.
func (t *task) relayed(ctx context.Context) error {
	from, to, err := t.stores()
	if err != nil {
		return err
	}
	list := func(ctx context.Context, next func(object) error) error {
		return lacking(ctx, from, to, func(i blobstore.Info) error {
			return next(object{key: i.Key, size: i.Size, read: func(b []byte) error {
				r, err := from.Get(ctx, i.Key, 0, -1)
				if err != nil {
					return err
				}
				_, err = io.ReadFull(r, b)
				return errors.Join(err, r.Close())
			}})
		})
	}
	return relay(ctx, list, putAfter(to, hash))
}

// putAfter writes an object once it was looked at.
func putAfter(to blobstore.Store, look func([]byte)) func(context.Context, string, []byte) error {
	return func(ctx context.Context, key string, content []byte) error {
		look(content)
		return to.Put(ctx, key, content)
	}
}

// piece is how many bytes of a file lie in one object: as many as in a pack of data.
const piece = 8 << 20

// put brings the image to the store of a, as it is, by way of a node that believes nobody: who reads hashes each piece, to say what it is,
// and who writes hashes it again, with TLS between them. It is the least that a publish does of what neither compresses nor is known.
func (t *task) put(ctx context.Context) error {
	return t.putPieces(ctx, func(file io.ReaderAt, b []byte) error {
		_, err := file.ReadAt(b, 0)
		hash(b)
		return err
	}, hash)
}

// putChunks is put where the file is named as a repository names it, so that the next version can share parts of it: who reads cuts it and hashes
// the chunks, and tries whether they compress, as nobody knows that before; who writes hashes both chunks and frames. Nothing is packed or looked up.
func (t *task) putChunks(ctx context.Context) error {
	params := chunk.DefaultParams()
	enc, err := codec.NewEncoder(blindly, frame.DefaultTarget)
	if err != nil {
		return err
	}
	defer enc.Close()
	rooms := sync.Pool{New: func() any { return new(make([]byte, 0, codec.Bound(frame.DefaultTarget))) }}
	cutters := sync.Pool{New: func() any {
		c, err := chunk.NewCutter(params, make([]byte, params.BufferSize()+1<<20))
		if err != nil {
			panic(err) // the defaults are valid, and so is the buffer's length
		}
		return c
	}}
	return t.putPieces(ctx, func(file io.ReaderAt, b []byte) error {
		cut := cutters.Get().(*chunk.Cutter)
		defer cutters.Put(cut)
		room := rooms.Get().(*[]byte)
		defer rooms.Put(room)
		err := cut.Span(ctx, chunk.Dense{ReaderAt: file}, 0, int64(len(b)), func(p chunk.Piece, data []byte) error {
			clear(b[p.Offset:][copy(b[p.Offset:], data):p.Length])
			return nil
		})
		for part := range slices.Chunk(b, frame.DefaultTarget) {
			enc.Compress(*room, part) // what that would give is stored by nobody
		}
		return err
	}, func(b []byte) {
		hashParts(b, int(params.Average+params.Min/2))
		hash(b)
	})
}

// putPieces writes the image in pieces: read fills b from the begin of a piece, and look is shown what arrived.
func (t *task) putPieces(ctx context.Context, read func(piece io.ReaderAt, b []byte) error, look func([]byte)) error {
	to, err := t.dial(regionA, t.known.Checksums[regionA])
	if err != nil {
		return err
	}
	file, err := os.Open(t.image)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	list := func(_ context.Context, next func(object) error) error {
		for at := int64(0); at < info.Size(); at += piece {
			o := object{key: fmt.Sprintf("%s/%012d", t.name, at), size: min(piece, info.Size()-at)}
			o.read = func(b []byte) error { return read(io.NewSectionReader(file, at, o.size), b) }
			if err := next(o); err != nil {
				return err
			}
		}
		return nil
	}
	return relay(ctx, list, putAfter(to, look))
}

// object is one that is to be written.
type object struct {
	key  string
	size int64
	read func([]byte) error // fills all of it
}

// relay has some readers send what list calls next with to some that keep it, each pair over a connection with TLS.
func relay(ctx context.Context, list func(ctx context.Context, next func(object) error) error, keep func(ctx context.Context, key string, content []byte) error) error {
	own, err := certificate()
	if err != nil {
		return err
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS13})
	if err != nil {
		return err
	}
	defer l.Close()
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, func() { l.Close() })() // ends the Accepts
	objects := make(chan object)
	g.Go(func() error {
		defer close(objects)
		return list(ctx, func(o object) error {
			select {
			case objects <- o:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	})
	for range blindly {
		g.Go(func() error {
			c, err := l.Accept()
			if err != nil {
				return err
			}
			return receive(ctx, c, keep)
		})
		g.Go(func() error { return send(ctx, l.Addr(), objects) })
	}
	return g.Wait()
}

// send reads objects and sends each with its length and key, and waits until it is written.
func send(ctx context.Context, to net.Addr, objects <-chan object) error {
	c, err := tls.Dial(to.Network(), to.String(), &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13}) // both ends are this process
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	var content []byte
	for o := range objects {
		content = slices.Grow(content[:0], int(o.size))[:o.size]
		if err := o.read(content); err != nil {
			return fmt.Errorf("read %s: %w", o.key, err)
		}
		head := binary.LittleEndian.AppendUint64(nil, uint64(o.size))
		head = append(binary.LittleEndian.AppendUint64(head, uint64(len(o.key))), o.key...)
		if _, err := c.Write(head); err != nil {
			return err
		}
		if _, err := c.Write(content); err != nil {
			return err
		}
		if _, err := io.ReadFull(c, head[:1]); err != nil {
			return fmt.Errorf("answer for %s: %w", o.key, err)
		}
	}
	return nil
}

// receive takes objects in until the other side ends.
func receive(ctx context.Context, c net.Conn, keep func(ctx context.Context, key string, content []byte) error) error {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	var content []byte
	for {
		var head [16]byte
		if _, err := io.ReadFull(c, head[:]); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		size := int(binary.LittleEndian.Uint64(head[:]))
		content = slices.Grow(content[:0], size)[:size]
		key := make([]byte, binary.LittleEndian.Uint64(head[8:]))
		if _, err := io.ReadFull(c, key); err != nil {
			return err
		}
		if _, err := io.ReadFull(c, content); err != nil {
			return err
		}
		if err := keep(ctx, string(key), content); err != nil {
			return err
		}
		if _, err := c.Write([]byte{1}); err != nil {
			return err
		}
	}
}

// certificate makes one for this process alone.
func certificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	x := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, x, x, &key.PublicKey, key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
