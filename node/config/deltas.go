package config

import "loggia/internal/deltapolicy"

// Deltas configures delta compression on the wire.
type Deltas struct {
	Mode  string `yaml:"mode"`  // auto (default): request deltas on slow links; always; never: neither request nor send them
	Cache Bytes  `yaml:"cache"` // space in the data directory for deltas that several receivers need; default 1 GiB
}

const (
	defaultDeltaCache = 1 << 30
	minDeltaCache     = 64 << 20 // room for a few indexes
)

func (d *Deltas) validate(bad func(string, string, ...any)) {
	if *d == (Deltas{}) { // options that a program has built without Defaults
		return
	}
	if !deltapolicy.Valid(d.Mode) {
		bad("deltas.mode", "%q: must be auto, always or never", d.Mode)
	}
	if d.Cache < minDeltaCache {
		bad("deltas.cache", "%d bytes: must be at least 64 MiB", d.Cache)
	}
}
