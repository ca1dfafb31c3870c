package command

func operationDefs() []Def {
	return from(2,
		def[ExpireOperations, *ExpireOperations, Expired](KindExpireOperations, "operations.expire"),
	)
}

// ExpireOperations fails the open operations whose deadline has passed, and deletes those that ended more than
// gallery.OperationHistory ago. Only the leader proposes it. Its result is *Expired.
type ExpireOperations struct{}

func (*ExpireOperations) Kind() Kind { return KindExpireOperations }

func (*ExpireOperations) Check() error { return nil }
