package appinstall

import "syscall"

// BootID returns a value that changes with each boot.
func BootID() (string, error) { return syscall.Sysctl("kern.bootsessionuuid") }
