// Package e2e holds the end-to-end tests. They run the real binary as separate processes, through its CLI and HTTP
// APIs.
package e2e
