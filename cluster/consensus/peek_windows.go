package consensus

// socketIdle cannot peek without blocking on Windows, so spare connections are never used.
func socketIdle(uintptr) bool { return false }
