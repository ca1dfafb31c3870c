// Package raftclient reaches the Raft leader from any node: proposals, read barriers and forwarded requests.
package raftclient
