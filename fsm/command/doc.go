// Package command defines the commands of the Raft log: their kinds, bodies, results and encoding.
package command
