package main

func init() {
	for _, b := range upkeepBugs {
		b.name = "upkeep: " + b.name
		b.pkg = "testing/simulation"
		bugs = append(bugs, b)
	}
}

// upkeepBugs each let garbage collection lose an image or fill a store.
var upkeepBugs = []bug{
	{name: "a sweep trusts the replacements", rule: "D2", file: "transfer/collect/replacements.go",
		tests: "^TestReplacementsAreLostBeforeTheSweep$", violates: "the last intact copy",
		right: "if (orphan{Object: parsed}).isPack() {", wrong: "if false {"},
	{name: "an unknown capacity is unlimited", file: "node/controller/gc/defragment.go",
		tests: "^TestCollectionLeavesRoom$", violates: "leaves room",
		right: "unknownCapacityGrowth = 0.1", wrong: "unknownCapacityGrowth = 100"},
	{name: "a failed run leaves its packs", file: "node/controller/gc/failedrun.go",
		tests: "^TestCollectionLeavesRoom$", violates: "leaves room",
		right: "err := j.discard(ctx); err != nil", wrong: "err := ctx.Err(); err != nil"},
}
