package image

import (
	"bytes"
	"context"

	"loggia/diskformat"
	"loggia/internal/remedy"
)

// CheckNotBlank refuses an OS disk that is all zeros, as after a failed build. It skips holes and stops at the first
// other byte, so it reads only one sector of most disks.
func (img *Image) CheckNotBlank(ctx context.Context) error {
	disk := img.Disks[0]
	buffer := make([]byte, 1<<20)
	step := int64(diskformat.SectorSize)
	for offset := int64(0); offset < disk.Size(); {
		start, end, err := disk.NextData(offset)
		if err != nil {
			return err
		}
		for start < end {
			part := buffer[:min(end-start, step)]
			if n, err := disk.ReadAt(part, start); n < len(part) {
				return err
			}
			if ctx.Err() != nil || bytes.Count(part, []byte{0}) < len(part) {
				return ctx.Err()
			}
			start += int64(len(part))
			step = int64(len(buffer))
		}
		offset = end
	}

	const reason = "the disk is all zeros, so it cannot boot; check the build that made it"
	if img.Unpacked {
		return refuse(diskformat.ErrFormat, reason+", or unpack it and use %s to take it anyway", remedy.AsIs)
	}
	return refuse(diskformat.ErrFormat, reason+", or use %s to take it anyway", remedy.AsIs)
}
