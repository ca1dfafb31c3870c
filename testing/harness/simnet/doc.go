// Package simnet is an in-memory network for tests in virtual time. It simulates latency, partitions and host crashes.
package simnet
