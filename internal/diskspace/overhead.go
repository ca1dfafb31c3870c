package diskspace

// WithOverhead returns the space that image data takes in a store: 1% more, for manifests, pack directories and the index.
func WithOverhead(bytes int64) int64 { return bytes + bytes/100 }
