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
	{name: "a running quorum gives way to a non-voter", file: "node/history/recovery.go", tests: "^TestRecoveredNonVoterHolds$",
		right: "wasVoter && a.Changes.none()", wrong: "(wasVoter || a.Ran) && a.Changes.none()"},
	{name: "a quorum gives up its changes", file: "node/history/recovery.go", tests: "^TestRecoveredVoterBesideARunningQuorum$",
		right: "wasVoter && a.Changes.none()", wrong: "wasVoter"},
	{name: "the head of a removed node is proof", file: "node/history/compare.go", tests: "^TestHeadOfARemovedNodeStopsNothing$",
		right: "forked && slices.Contains(s.removed, other.Node)", wrong: "forked && slices.Contains(s.removed, s.Node)"},
	{name: "a restart forgets that the cluster ran", file: "node/history/guard.go", tests: "^TestIdleClusterCountsAsRunning$",
		right: "o.Dir, uptimeFile), g.started)", wrong: "o.Dir, recoveryFile), g.started)"},
}
