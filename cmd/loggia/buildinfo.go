package main

import "runtime/debug"

// buildVersion returns the version that the Go toolchain recorded: a tag, or a pseudo-version that names the commit.
// A build outside a Git checkout has neither.
func buildVersion(info *debug.BuildInfo, ok bool) string {
	if !ok || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return unknownVersion
	}
	return info.Main.Version
}
