//go:build !linux

package budget

import "loggia/internal/inflight"

func descriptorLimit() int { return 0 }

// machineCPU returns nil, so a window follows only the effect of its requests.
func machineCPU() inflight.CPU { return nil }
