// Package bubble runs tests in virtual time in a way that the race detector survives.
package bubble
