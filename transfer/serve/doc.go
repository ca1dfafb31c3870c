// Package serve responds to requests for the chunks and trees of stored disks.
package serve
