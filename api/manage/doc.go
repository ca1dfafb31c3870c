// Package manage serves the /v1 routes that manage resources, identities and the cluster.
package manage
