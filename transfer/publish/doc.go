// Package publish is the client side of a publish. It reads a disk, splits it into chunks and sends those that the node
// does not have.
package publish
