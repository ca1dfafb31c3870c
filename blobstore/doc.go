// Package blobstore stores immutable objects by key.
//
// Store is the interface. The packages filesystem, s3 and memory implement it. The packages retry, limit, metrics and
// reserve decorate it, and compose combines them. Package storetest is the conformance suite for all of them.
package blobstore
