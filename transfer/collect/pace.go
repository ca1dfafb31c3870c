package collect

import (
	"loggia/blobstore"
	"loggia/blobstore/limit"
)

// Rates limits a collector's requests to a store.
type Rates limit.Rates

// Pace returns s with its requests limited to r, as limit.Pace does.
func Pace(s blobstore.Store, r Rates) blobstore.Store { return limit.Pace(s, limit.Rates(r)) }
