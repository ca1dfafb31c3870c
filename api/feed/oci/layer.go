package oci

import (
	"loggia/api/fileserver"
	"loggia/internal/feedformat"
)

// layerAround returns the containerDisk layer of a qcow2 file.
func layerAround(qcow2 fileserver.File) fileserver.File {
	layer := qcow2
	layer.Name += ".tar"
	layer.ReaderAt, layer.Size = feedformat.Layer(qcow2, qcow2.Size), feedformat.LayerSize(qcow2.Size)
	if qcow2.ReadFrames != nil {
		layer.ReadFrames = func(p []byte, offset int64) (int, []fileserver.Frame, error) {
			switch at := offset - feedformat.LayerDiskOffset; {
			case at < 0:
				return fileserver.ReadPlain(layer, p[:min(int64(len(p)), -at)], offset)
			case at < qcow2.Size:
				return qcow2.ReadFrames(p[:min(int64(len(p)), qcow2.Size-at)], at)
			default:
				return fileserver.ReadPlain(layer, p, offset)
			}
		}
	}
	return layer
}
