// Package clusterlab runs a cluster of real server processes for the demo, the benchmarks and the fault tests.
package clusterlab
