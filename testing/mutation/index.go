package main

func init() {
	for _, b := range indexBugs {
		b.name = "index: " + b.name
		bugs = append(bugs, b)
	}
}

// indexBugs each make a node trust a local file, an index entry or a list that it should not.
var indexBugs = []bug{
	{name: "a cached segment is verified only once", file: "transfer/internal/localindex/checksums.go",
		pkg: "testing/simulation", tests: "^TestCachedSegmentsRot$", violates: "a fault in a node's cache never reaches a store",
		right: "!= c.blocks[number] {", wrong: "!= c.blocks[number] && false {"},
	{name: "a repair keeps a wrong entry", rule: "D9", file: "node/data/repair/segments.go",
		pkg: "node/controller/scrub", tests: "^TestWrongEntry",
		right: "r.rebuildEntries(ctx, w, view, which)", wrong: "r.rebuildEntries(ctx, w, view, nil)"},
	{name: "an unreadable deletion list is empty", file: "transfer/scrub/deletionlist.go",
		pkg: "node/controller/scrub", tests: "^TestReindexWithAnUnreadableList$",
		right: "m.Unreadable != nil && !m.predates(key) || m.has(key)", wrong: "m.has(key)"},
	{name: "a sorted run of another format is read", file: "transfer/internal/run/run.go",
		pkg: "transfer/internal/run", tests: "Refuses",
		right: "!= magic || le", wrong: "!= magic && le"},
}
