package health

// The problems of a cluster that runs beside a recovered or restored copy. Both sides raise them.
var (
	SplitCluster = register(Kind{
		Code:     "split-cluster",
		Check:    "history",
		Severity: failed,
		Meaning:  "A recovered cluster runs beside the original",
		Runbook:  "operations/recovery.md#two-clusters-are-running",
		first:    true,
	})
	RestoredCopy = register(Kind{
		Code:     "restored-copy",
		Check:    "history",
		Severity: warning,
		Meaning:  "A restored cluster runs beside the original",
		Runbook:  "operations/recovery.md#two-clusters-are-running",
	})
)
