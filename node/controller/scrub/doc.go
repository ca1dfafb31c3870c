// Package scrub verifies the stores of this node's region, and starts the repair of lost or damaged data.
package scrub
