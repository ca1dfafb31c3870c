package main

import (
	"bytes"
	"fmt"

	"loggia/transfer/publish"
)

// compare returns an error unless the disk has the model's bytes. It does not read the disk's holes.
func (m model) compare(disk publish.Source) error {
	if disk.Size() != m.size() {
		return fmt.Errorf("the disk has %d bytes, want %d", disk.Size(), m.size())
	}
	got, want := make([]byte, spanData), make([]byte, spanData)
	zeros := make([]byte, spanData)
	for span := range m.spans {
		m.fillSpan(want, span)
		if _, err := disk.ReadAt(got, span*spanBytes); err != nil {
			return err
		}
		if !bytes.Equal(got, want) {
			return fmt.Errorf("the data of span %d differs from the model", span)
		}

		end := (span + 1) * spanBytes
		for at := span*spanBytes + spanData; at < end; {
			start, _, err := disk.NextData(at)
			if err != nil {
				return err
			}
			if start >= end {
				break
			}
			part := got[:min(spanData, end-start)]
			if _, err := disk.ReadAt(part, start); err != nil {
				return err
			}
			if !bytes.Equal(part, zeros[:len(part)]) {
				return fmt.Errorf("span %d has data where the model has a hole", span)
			}
			at = start + int64(len(part))
		}
	}
	return nil
}

func (m model) compareFrame(got []byte, number int64) error {
	want := make([]byte, frameBytes)
	m.fillFrame(want, number)
	if !bytes.Equal(got, want) {
		return fmt.Errorf("frame %d differs from the model", number)
	}
	return nil
}
