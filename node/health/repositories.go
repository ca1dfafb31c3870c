package health

const indexes = "operations/indexes.md#"

// The problems of the indexes of repositories.
var (
	IndexLarge = register(Kind{
		Code:     "index-large",
		Check:    "index",
		Severity: warning,
		Meaning:  "An index has over 80% of the segments that it may have",
		Runbook:  indexes + "an-index-is-near-its-limit",
	})
	IndexLoading = register(Kind{
		Code:     "index-loading",
		Check:    "index",
		Severity: warning,
		Meaning:  "A node is still loading an index",
		Runbook:  indexes + "a-node-is-loading-an-index",
	})
	IndexCache = register(Kind{
		Code:     "index-cache",
		Check:    "index",
		Severity: warning,
		Meaning:  "A node cannot write to its index cache",
		Runbook:  indexes + "a-node-cannot-write-to-its-index-cache",
	})
)
