// Package linearizability records client histories on three server processes under kill -9, SIGSTOP and network partitions,
// and checks them with Porcupine. A gallery's description serves as a register with strong reads, writes and If-Match writes.
// make test-full checks one history; make linearizability checks 20.
package linearizability
