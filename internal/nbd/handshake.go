package nbd

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

const (
	magicServer      uint64 = 0x4e42444d41474943
	magicOption      uint64 = 0x49484156454f5054
	magicOptionReply uint64 = 0x3e889045565a9

	flagFixedNewstyle = 1
	flagNoZeroes      = 2

	exportFlags uint16 = 1<<0 | 1<<1 | 1<<8 // has flags, read-only, multi-conn

	optExportName      uint32 = 1
	optAbort           uint32 = 2
	optList            uint32 = 3
	optInfo            uint32 = 6
	optGo              uint32 = 7
	optStructuredReply uint32 = 8
	optListContexts    uint32 = 9
	optSetContexts     uint32 = 10

	repAck         uint32 = 1
	repServer      uint32 = 2
	repInfo        uint32 = 3
	repContext     uint32 = 4
	repUnsupported uint32 = 1<<31 | 1
	repInvalid     uint32 = 1<<31 | 3
	repUnknown     uint32 = 1<<31 | 6

	infoExport    uint16 = 0
	infoBlockSize uint16 = 3

	allocationContext        = "base:allocation"
	allocationID      uint32 = 0

	maxOption     = 64 << 10
	unknownExport = "this server has only the default export; leave the export name empty"
)

// handshake negotiates options. It returns io.EOF if the client ends the session.
func (s *session) handshake() error {
	s.send(encode(magicServer, magicOption, uint16(flagFixedNewstyle|flagNoZeroes)))
	var flags uint32
	if err := binary.Read(s.in, be, &flags); err != nil {
		return err
	}
	if flags&^(flagFixedNewstyle|flagNoZeroes) != 0 {
		return fmt.Errorf("unknown client flags %#x", flags)
	}

	for {
		option, data, err := s.readOption()
		if err != nil {
			return err
		}

		switch {
		case option == optExportName && len(data) > 0:
			return errors.New(unknownExport) // this option has no error reply
		case option == optExportName:
			reply := encode(s.export.Size(), exportFlags)
			if flags&flagNoZeroes == 0 {
				reply = append(reply, make([]byte, 124)...)
			}
			s.send(reply)
			return nil
		case option == optAbort:
			s.replyOption(option, repAck)
			return io.EOF
		}

		result, message := s.negotiate(option, data)
		s.replyOption(option, result, []byte(message))
		if option == optGo && result == repAck {
			return nil
		}
	}
}

func (s *session) readOption() (option uint32, data []byte, err error) {
	var header struct {
		Magic          uint64
		Option, Length uint32
	}
	if err := binary.Read(s.in, be, &header); err != nil {
		return 0, nil, err
	}
	if header.Magic != magicOption || header.Length > maxOption {
		return 0, nil, fmt.Errorf("invalid option header: magic %#x, length %d", header.Magic, header.Length)
	}
	data = make([]byte, header.Length)
	_, err = io.ReadFull(s.in, data)
	return header.Option, data, err
}

func (s *session) replyOption(option, kind uint32, fields ...any) {
	payload := encode(fields...)
	s.send(encode(magicOptionReply, option, kind, uint32(len(payload)), payload))
}

// negotiate handles an option and returns its final reply.
func (s *session) negotiate(option uint32, data []byte) (result uint32, message string) {
	switch option {
	case optList, optStructuredReply:
		if len(data) > 0 {
			return repInvalid, "the option takes no data"
		}
		if option == optList {
			s.replyOption(option, repServer, uint32(0))
		} else {
			s.structured = true
		}
	case optInfo, optGo:
		name, rest, ok := cutString(data)
		if !ok || len(rest) < 2 || len(rest) != 2+2*int(be.Uint16(rest)) {
			return repInvalid, "malformed information request"
		}
		if name != "" {
			return repUnknown, unknownExport
		}
		s.replyOption(option, repInfo, infoExport, s.export.Size(), exportFlags)
		s.replyOption(option, repInfo, infoBlockSize, uint32(1), uint32(4096), uint32(maxRead))
	case optListContexts, optSetContexts:
		return s.negotiateContexts(option, data)
	default:
		return repUnsupported, ""
	}
	return repAck, ""
}

func (s *session) negotiateContexts(option uint32, data []byte) (result uint32, message string) {
	listing := option == optListContexts
	if !listing {
		s.allocation = false
		if !s.structured {
			return repInvalid, "metadata contexts need structured replies"
		}
	}

	name, rest, ok := cutString(data)
	if !ok || len(rest) < 4 {
		return repInvalid, "malformed context request"
	}
	count := be.Uint32(rest)
	rest = rest[4:]
	matched := listing && count == 0
	for ; count > 0 && ok; count-- {
		var query string
		query, rest, ok = cutString(rest)
		matched = matched || query == allocationContext || listing && query == "base:"
	}

	switch {
	case !ok || len(rest) > 0:
		return repInvalid, "malformed context query"
	case name != "":
		return repUnknown, unknownExport
	case matched:
		s.allocation = s.allocation || !listing
		s.replyOption(option, repContext, allocationID, []byte(allocationContext))
	}
	return repAck, ""
}

// cutString splits off a string that is prefixed with its length.
func cutString(b []byte) (s string, rest []byte, ok bool) {
	if len(b) < 4 || int64(be.Uint32(b)) > int64(len(b)-4) {
		return "", nil, false
	}
	end := 4 + be.Uint32(b)
	return string(b[4:end]), b[end:], true
}
