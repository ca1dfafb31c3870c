//go:build !linux

package budget

import "loggia/internal/inflight"

func descriptorLimit() int { return 0 }

// machineCPU returns nil, because the load is unknown on this system.
func machineCPU() inflight.CPU { return nil }
