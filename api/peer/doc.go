// Package peer is the protocol between the nodes of a cluster: HTTP/1.1 over mutual TLS on the node's port, with the
// ALPN name loggia-peer. See docs/reference/formats/wire.md.
//
//	POST /peer/v1/propose               commits a node's report and returns the result
//	GET  /peer/v1/term                  the node's Raft term
//	POST /peer/v1/read-index            the leader's read index
//	GET  /peer/v1/hash?index=           the state's hash at an index
//	GET  /peer/v1/live                  the running transfers
//	POST /peer/v1/disks/{disk}/frames   frames with the wanted chunks, or presigned URLs for them
//	GET  /peer/v1/disks/{disk}/have     the pieces of a replica that is still being written
//	POST /peer/v1/shares                divides bandwidth limits among a region's nodes and their sources
//	GET  /peer/v1/store-probe           whether the node sees the caller's probe object; also serves non-members
//	POST /peer/v1/problems              the problems that only the caller knows
//	ANY  /forward/...                   a client's request, with the client's credentials
package peer
