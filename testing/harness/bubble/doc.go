// Package bubble runs tests in virtual time, with a workaround for a crash of the race detector.
package bubble
