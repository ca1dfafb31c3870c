// Package bandwidth enforces the configured bandwidth limits on this node's traffic to and from other regions.
package bandwidth
