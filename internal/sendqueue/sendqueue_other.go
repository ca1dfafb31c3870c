//go:build !linux

package sendqueue

func setLimit(uintptr, int) {}
