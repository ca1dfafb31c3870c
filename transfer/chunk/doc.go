// Package chunk splits guest bytes into content-defined chunks and holes.
package chunk
