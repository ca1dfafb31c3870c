// Package idset provides a map from chunk ids to numbers that spills to disk when it outgrows memory.
package idset
