package nbd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math"
	"testing"
)

// halfHole has 4 KiB of sevens, then a hole. A read at offset 13 fails.
type halfHole struct{}

func (halfHole) Size() int64 { return 8192 }

func (halfHole) Read(_ context.Context, p []byte, off int64) error {
	if off == 13 {
		return errors.New("gone")
	}
	content := append(bytes.Repeat([]byte{7}, 4096), make([]byte, 4096)...)
	copy(p, content[off:off+int64(len(p)):8192]) // panics outside the disk
	return nil
}

func (h halfHole) ReadCached(p []byte, off int64) bool {
	return h.Read(context.Background(), p, off) == nil
}

func (halfHole) BlockStatus(_ context.Context, off, limit int64) (int64, bool, error) {
	if off == 13 {
		return 0, false, errors.New("gone")
	}
	return min(limit, 4096-off%4096), off >= 4096, nil
}

type recorder struct{ bytes.Buffer }

func (*recorder) Close() error { return nil }

// converse returns what the server sends during and after the handshake.
func converse(ctx context.Context, input []byte) (negotiation, replies []byte) {
	out := &recorder{}
	s := &session{in: bufio.NewReader(bytes.NewReader(input)), out: out, export: halfHole{}, log: slog.New(slog.DiscardHandler)}
	err := s.handshake()
	split := out.Len()
	if err == nil {
		_ = s.transmit(ctx)
	}
	return out.Bytes()[:split], out.Bytes()[split:]
}

func option(kind uint32, fields ...any) []byte {
	return encode(magicOption, kind, uint32(len(encode(fields...))), encode(fields...))
}

func command(kind, flags uint16, off uint64, length uint32) []byte {
	return encode(request{magicRequest, flags, kind, 1, off, length})
}

var (
	simpleStart     = encode(uint32(3), option(optExportName))
	structuredStart = encode(uint32(3), option(optStructuredReply),
		option(optSetContexts, uint32(0), uint32(1), uint32(15), []byte(allocationContext)), option(optGo, uint32(0), uint16(0)))
)

// The input ends without a disconnect, which would cancel a read in another goroutine.
func TestLoneCachedReadIsServedDirectly(t *testing.T) {
	_, got := converse(t.Context(), encode(simpleStart, command(cmdRead, 0, 4095, 2)))
	if want := encode(magicSimple, uint32(0), uint64(1), []byte{7, 0}); !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}

func TestRequests(t *testing.T) {
	simple := func(errno uint32, data ...byte) []byte { return encode(magicSimple, errno, uint64(1), data) }
	chunk := func(kind uint16, fields ...any) []byte {
		return encode(magicStructured, flagDone, kind, uint64(1), uint32(len(encode(fields...))), encode(fields...))
	}
	for name, c := range map[string]struct{ start, requests, want []byte }{
		"read": {simpleStart, command(cmdRead, 0, 4095, 2), simple(0, 7, 0)},
		"write, then read": {simpleStart, encode(command(cmdWrite, 0, 0, 2), []byte("xx"), command(cmdRead, 0, 0, 1)),
			encode(simple(errnoPermission), simple(0, 7))},
		"trim":               {simpleStart, command(cmdTrim, 0, 0, 512), simple(errnoPermission)},
		"write zeroes":       {simpleStart, command(cmdWriteZeroes, 0, 0, 512), simple(errnoPermission)},
		"past the end":       {simpleStart, command(cmdRead, 0, 8191, 2), simple(errnoInvalid)},
		"overflow":           {simpleStart, command(cmdRead, 0, math.MaxUint64, 2), simple(errnoInvalid)},
		"unknown command":    {simpleStart, command(99, 0, 0, 1), simple(errnoInvalid)},
		"no context":         {simpleStart, command(cmdBlockStatus, 0, 0, 1), simple(errnoInvalid)},
		"failure":            {simpleStart, command(cmdRead, 0, 13, 1), simple(errnoIO)},
		"structured read":    {structuredStart, command(cmdRead, 0, 5, 1), chunk(replyData, uint64(5), byte(7))},
		"structured failure": {structuredStart, command(cmdRead, 0, 13, 1), chunk(replyError, errnoIO, uint16(4), []byte("gone"))},
		"extents":            {structuredStart, command(cmdBlockStatus, 0, 96, 5000), chunk(replyBlockStatus, []uint32{0, 4000, 0, 1000, 3})},
		"unknown extent":     {structuredStart, command(cmdBlockStatus, 0, 13, 1), chunk(replyError, errnoIO, uint16(4), []byte("gone"))},
		"one extent":         {structuredStart, command(cmdBlockStatus, flagOneExtent, 0, 5000), chunk(replyBlockStatus, []uint32{0, 4096, 0})},
	} {
		if _, got := converse(t.Context(), encode(c.start, c.requests, command(cmdDisconnect, 0, 0, 0))); !bytes.Equal(got, c.want) {
			t.Errorf("%s: got %x, want %x", name, got, c.want)
		}
	}
}

func TestRefusedOptionKeepsTheSession(t *testing.T) {
	for want, refused := range map[uint32][]byte{
		repUnsupported: option(5), // TLS
		repUnknown:     option(optGo, uint32(1), []byte("x"), uint16(0)),
		repInvalid:     option(optGo, uint32(math.MaxUint32)),
	} {
		negotiation, replies := converse(t.Context(), encode(uint32(3), refused, option(optExportName), command(cmdFlush, 0, 0, 0)))
		if got := be.Uint32(negotiation[18+12:]); got != want || len(replies) == 0 {
			t.Errorf("got reply %#x and then %x, want %#x and a working session", got, replies, want)
		}
	}
}

func FuzzSession(f *testing.F) {
	f.Add(encode(simpleStart, command(cmdRead, 0, 0, 512)))
	f.Add(encode(structuredStart, command(cmdBlockStatus, 0, 0, 8192), command(cmdWrite, 0, 0, 1)))
	f.Fuzz(func(t *testing.T, input []byte) {
		_, replies := converse(t.Context(), input)
		if len(replies) > 0 && be.Uint32(replies) != magicSimple && be.Uint32(replies) != magicStructured {
			t.Fatalf("not a reply: %x", replies)
		}
	})
}
