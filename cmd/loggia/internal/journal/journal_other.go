//go:build !linux

package journal

import "os"

func isJournal(*os.File) bool { return false }
