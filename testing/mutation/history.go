package main

func init() {
	for _, b := range historyBugs {
		b.name = "history: " + b.name
		b.rule = "C11"
		b.pkg = "testing/simulation"
		bugs = append(bugs, b)
	}
}

// historyBugs let a node act on an outdated state.
var historyBugs = []bug{
	{name: "an index identifies a history", file: "node/history/compare.go", tests: "^TestRevertIsFoundAfterTheIndexHasPassed$",
		right: "case other.Generation < s.Generation:", wrong: "case other.Generation < s.Generation || other.Index <= s.Index:"},
	{name: "a lost voter is not told of its removal", file: "node/history/exchange.go", tests: "^TestLostVotersStop$",
		right: "&& g.outOfRaft(r.Node)", wrong: "&& !g.outOfRaft(r.Node)"},
	{name: "a copy takes its original for itself", file: "node/history/exchange.go", tests: "^TestBootedCopyStops$",
		right: "own := g.nonces[r.Nonce]", wrong: "own := r.Nonce != \"\""},
}
