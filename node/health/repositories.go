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
	GCLimit = register(Kind{
		Code:     "gc-limit",
		Check:    "index",
		Severity: warning,
		Meaning:  "The last garbage collection came close to a limit of one run, or reached it",
		Runbook:  "operations/maintenance.md#limits-of-a-run",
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
		Meaning:  "A node's index cache has used 80% of its room, or cannot be written",
		Runbook:  indexes + "an-index-cache-is-nearly-full",
	})
	IndexCacheShared = register(Kind{
		Code:     "index-cache-shared",
		Check:    "index",
		Severity: warning,
		Meaning:  "Two running nodes have the same index cache",
		Runbook:  indexes + "two-nodes-share-an-index-cache",
	})
)
