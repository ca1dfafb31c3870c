package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"

	"loggia/internal/backoff"
	"loggia/testing/bench/measure"
)

// readOverNBD starts loggia nbd with an empty cache, and reads one frame from the middle of the subject.
func (s *site) readOverNBD(ctx context.Context) (cost, error) {
	socket := filepath.Join(s.dir, "nbd")
	cache := filepath.Join(s.dir, "nbd-cache")
	defer os.RemoveAll(cache)
	defer os.Remove(socket)

	running, stop := context.WithCancelCause(ctx)
	var messages bytes.Buffer
	cmd := s.cluster.CLI(running, measuredRegion, "nbd", s.subject.String(), "--socket", socket, "--cache", cache)
	cmd.Stderr = &messages
	exited := make(chan struct{})
	defer func() {
		stop(nil)
		if cmd.Process != nil {
			<-exited
		}
	}()

	c, err := s.measure(ctx, func() error {
		if err := cmd.Start(); err != nil {
			return err
		}
		go func() { // ends with the command
			defer close(exited)
			err := cmd.Wait()
			stop(fmt.Errorf("loggia nbd ended (%v): %s", err, &messages))
		}()
		span := s.subject.spans / 2
		data, err := nbdRead(running, socket, span*spanBytes, frameBytes)
		if err != nil {
			return errors.Join(err, context.Cause(running))
		}
		return s.subject.compareFrame(data, span*spanFrames)
	})
	if err != nil {
		return c, err
	}
	used, usageErr := usageOf(cmd.Process.Pid)
	c.ClientReceived = used.ReadBytes
	c.ClientPeak, err = measure.PeakRSS(cmd.Process.Pid)
	return c, errors.Join(err, usageErr)
}

// nbdRead waits for the socket, selects the default export and sends one read.
func nbdRead(ctx context.Context, socket string, offset int64, length uint32) ([]byte, error) {
	conn, err := net.Dial("unix", socket)
	for err != nil {
		if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return nil, err
		}
		conn, err = net.Dial("unix", socket)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	const (
		fixedNewstyleNoZeroes = 3
		optionMagic           = 0x49484156454f5054
		optionExportName      = 1
		requestMagic          = 0x25609513
	)
	request := struct {
		ClientFlags          uint32
		OptionMagic          uint64
		Option, OptionLength uint32
		RequestMagic         uint32
		Flags, Command       uint16 // 0 is a read
		Cookie, Offset       int64
		Length               uint32
	}{ClientFlags: fixedNewstyleNoZeroes, OptionMagic: optionMagic, Option: optionExportName,
		RequestMagic: requestMagic, Offset: offset, Length: length}
	if err := binary.Write(conn, binary.BigEndian, request); err != nil {
		return nil, err
	}

	var response struct {
		Greeting     [18]byte
		Export       [10]byte
		Magic, Errno uint32
		Cookie       int64
	}
	if err := binary.Read(conn, binary.BigEndian, &response); err != nil {
		return nil, err
	}
	if response.Errno != 0 {
		return nil, fmt.Errorf("the read over NBD failed with error %d", response.Errno)
	}
	data := make([]byte, length)
	_, err = io.ReadFull(conn, data)
	return data, err
}
