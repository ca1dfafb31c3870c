package consensus

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
)

// appliedFile records the last entry handed to the state machine. Raft keeps its commit index in memory only,
// so without this a restarted node could not tell committed entries from uncommitted ones.
//
// The record is index:u64 term:u64 crc32c:u32, big-endian, overwritten in place. It is not in the log's
// database, where each update would cost two syncs and block appends. A nil *appliedFile records nothing.
//
// A second record holds the last entry appended. A later command in the log reveals that the file is outdated: the disk
// lost writes, an old copy was put back, or release 0.1.0 ran, which does not know the file.
type appliedFile struct{ file *os.File }

const (
	appliedFileName   = "applied"
	appliedRecordSize = 20
	appendedOffset    = appliedRecordSize
)

func openAppliedFile(path string) (*appliedFile, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	return &appliedFile{file}, nil
}

// load returns the recorded position; ok is false if the record is missing or damaged.
func (a *appliedFile) load() (p Position, ok bool, err error) { return a.read(0) }

func (a *appliedFile) read(offset int64) (p Position, ok bool, err error) {
	if a == nil {
		return p, false, nil
	}
	var record [appliedRecordSize]byte
	if _, err := a.file.ReadAt(record[:], offset); errors.Is(err, io.EOF) {
		return p, false, nil
	} else if err != nil {
		return p, false, err
	}
	if binary.BigEndian.Uint32(record[16:]) != crc32.Checksum(record[:16], table) {
		return p, false, nil
	}
	return Position{binary.BigEndian.Uint64(record[:]), binary.BigEndian.Uint64(record[8:])}, true, nil
}

// store makes the position durable.
func (a *appliedFile) store(p Position) error {
	if a == nil {
		return nil
	}
	if err := a.write(0, p); err != nil {
		return err
	}
	return a.file.Sync()
}

// noteAppended is called before an append. It does not sync: a record lost in a power failure only makes the
// file look outdated, which is safe.
func (a *appliedFile) noteAppended(p Position) error {
	if a == nil {
		return nil
	}
	return a.write(appendedOffset, p)
}

// covers reports whether the file has recorded the append of the given log entry, or of a later one. If it has not, the
// file may be outdated.
func (a *appliedFile) covers(last Position) (bool, error) {
	appended, ok, err := a.read(appendedOffset)
	return ok && last.Index <= appended.Index && last.Term <= appended.Term, err
}

// discard durably removes both records.
func (a *appliedFile) discard() error {
	if err := a.file.Truncate(0); err != nil {
		return err
	}
	return a.file.Sync()
}

func (a *appliedFile) write(offset int64, p Position) error {
	record := binary.BigEndian.AppendUint64(make([]byte, 0, appliedRecordSize), p.Index)
	record = binary.BigEndian.AppendUint64(record, p.Term)
	record = binary.BigEndian.AppendUint32(record, crc32.Checksum(record, table))
	_, err := a.file.WriteAt(record, offset)
	return err
}

func (a *appliedFile) close() error { return a.file.Close() }
