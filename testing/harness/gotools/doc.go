// Package gotools builds the programs that tests need from the Go module proxy, and caches them in a tools directory.
package gotools
