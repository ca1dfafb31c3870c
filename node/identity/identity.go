// Package identity keeps the import path of the types that node.Node.Dir returns. They are defined in node/member.
package identity

import "loggia/node/member"

// Dir is a node's data directory.
type Dir = member.Dir

// Identity is the node's id, cluster and secrets.
type Identity = member.Identity

// ErrNone is returned for a data directory without an identity.
var ErrNone = member.ErrNone
