package nbd

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"sync"

	"golang.org/x/sync/semaphore"
)

const (
	magicRequest    uint32 = 0x25609513
	magicSimple     uint32 = 0x67446698
	magicStructured uint32 = 0x668e33ef

	cmdRead        uint16 = 0
	cmdWrite       uint16 = 1
	cmdDisconnect  uint16 = 2
	cmdFlush       uint16 = 3
	cmdTrim        uint16 = 4
	cmdWriteZeroes uint16 = 6
	cmdBlockStatus uint16 = 7

	flagOneExtent uint16 = 1 << 3
	flagDone      uint16 = 1

	replyData        uint16 = 1
	replyBlockStatus uint16 = 5
	replyError       uint16 = 1<<15 | 1

	errnoPermission uint32 = 1
	errnoIO         uint32 = 5
	errnoInvalid    uint32 = 22

	stateHoleAndZero uint32 = 3

	maxRead    = 32 << 20  // bytes of one read, and of all pending reads of a connection
	maxDirect  = 128 << 10 // bytes of a read that needs no goroutine of its own
	maxPending = 64        // reads of a connection
	maxExtents = 1 << 16   // in one reply
)

type request struct {
	Magic          uint32
	Flags, Command uint16
	Cookie, Offset uint64
	Length         uint32
}

// transmit serves requests. Reads and block status run concurrently, so a cache miss does not delay a hit. A lone small
// hit is served directly: a boot loader makes a thousand of them in a row, and would wait for a thread to wake up each time.
func (s *session) transmit(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var reads sync.WaitGroup
	defer reads.Wait()
	defer s.out.Close()
	defer cancel()

	memory := semaphore.NewWeighted(maxRead)
	start := func(bytes int64, serve func()) error {
		weight := max(bytes, maxRead/maxPending)
		if err := memory.Acquire(ctx, weight); err != nil {
			return err
		}
		reads.Go(func() {
			defer memory.Release(weight)
			serve()
		})
		return nil
	}
	direct := make([]byte, maxDirect)
	for {
		var r request
		if err := binary.Read(s.in, be, &r); err != nil {
			return err
		}
		if r.Magic != magicRequest {
			return fmt.Errorf("invalid request magic %#x", r.Magic)
		}
		if r.Command == cmdWrite {
			if _, err := io.CopyN(io.Discard, s.in, int64(r.Length)); err != nil {
				return err
			}
		}

		var err error
		switch errno, message := s.validate(r); {
		case errno != 0:
			s.fail(r, errno, message)
		case r.Command == cmdDisconnect:
			reads.Wait()
			return nil
		case r.Command == cmdFlush:
			s.send(encode(magicSimple, uint32(0), r.Cookie))
		case r.Command == cmdBlockStatus:
			err = start(0, func() { s.blockStatus(ctx, r) })
		case r.Length <= maxDirect && s.in.Buffered() == 0 && s.export.ReadCached(direct[:r.Length], int64(r.Offset)):
			s.sendData(r, direct[:r.Length])
		default:
			err = start(int64(r.Length), func() { s.read(ctx, r) })
		}
		if err != nil {
			return err
		}
	}
}

func (s *session) validate(r request) (errno uint32, message string) {
	switch r.Command {
	case cmdDisconnect, cmdFlush:
		return 0, ""
	case cmdWrite, cmdTrim, cmdWriteZeroes:
		return errnoPermission, "the disk is read-only; put a qcow2 overlay on it"
	case cmdRead:
		if r.Length > maxRead {
			return errnoInvalid, "a read is limited to 32 MiB"
		}
	case cmdBlockStatus:
		if !s.allocation {
			return errnoInvalid, allocationContext + " was not negotiated"
		}
	default:
		return errnoInvalid, fmt.Sprintf("command %d is not supported", r.Command)
	}
	if size := uint64(s.export.Size()); r.Length == 0 || r.Offset > size || uint64(r.Length) > size-r.Offset {
		return errnoInvalid, fmt.Sprintf("%d bytes at offset %d are not a range of this %d-byte disk", r.Length, r.Offset, size)
	}
	return 0, ""
}

func (s *session) read(ctx context.Context, r request) {
	data := make([]byte, r.Length)
	switch err := s.export.Read(ctx, data, int64(r.Offset)); {
	case ctx.Err() != nil: // no reply: a client that reconnects sends the request again
	case err != nil:
		s.log.Error("read failed", "offset", r.Offset, "length", r.Length, "error", err)
		s.fail(r, errnoIO, fmt.Sprintf("%.500s", err))
	default:
		s.sendData(r, data)
	}
}

func (s *session) sendData(r request, data []byte) {
	if s.structured {
		s.send(encode(magicStructured, flagDone, replyData, r.Cookie, 8+r.Length, r.Offset), data)
	} else {
		s.send(encode(magicSimple, uint32(0), r.Cookie), data)
	}
}

func (s *session) blockStatus(ctx context.Context, r request) {
	payload := encode(allocationID)
	limit := maxExtents
	if r.Flags&flagOneExtent != 0 {
		limit = 1
	}
	for off, end := int64(r.Offset), int64(r.Offset)+int64(r.Length); off < end && limit > 0; limit-- {
		length, hole, err := s.export.BlockStatus(ctx, off, end-off)
		if ctx.Err() != nil { // no reply, as for a read
			return
		}
		if err != nil {
			s.log.Error("block status failed", "offset", off, "error", err)
			s.fail(r, errnoIO, fmt.Sprintf("%.500s", err))
			return
		}
		var state uint32
		if hole {
			state = stateHoleAndZero
		}
		payload = append(payload, encode(uint32(length), state)...)
		off += length
	}
	s.send(encode(magicStructured, flagDone, replyBlockStatus, r.Cookie, uint32(len(payload))), payload)
}

func (s *session) fail(r request, errno uint32, message string) {
	if !s.structured {
		s.send(encode(magicSimple, errno, r.Cookie))
		return
	}
	payload := encode(errno, uint16(len(message)), []byte(message))
	s.send(encode(magicStructured, flagDone, replyError, r.Cookie, uint32(len(payload))), payload)
}
