// Package debug serves the pprof profiles of a running node. It is off by default, and never listens on a network.
package debug
