package feature

// Cluster version 19: imports that run again.
const (
	ReplacedImports = 19 // one write replaces a failed import, and uploads for that write are admitted
	ComparedImports = 19 // a version that has recorded no source file can get one
)
