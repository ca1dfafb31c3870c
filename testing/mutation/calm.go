package main

const calmTests = "^TestCalm"

func init() {
	for _, b := range calmBugs {
		b.name = "calm: " + b.name
		b.pkg = "testing/simulation"
		b.tests = calmTests
		bugs = append(bugs, b)
	}
	// The simulation shows these only in some schedules.
	bugs = append(bugs, bug{name: "an interrupted build loses its place", file: "node/controller/replication/resume.go",
		pkg: "node/controller/replication", tests: "^TestDecide$", right: "if !other.interrupted() {", wrong: "if true {"})
	bugs = append(bugs, bug{name: "a link that no replica needs is a problem", file: "node/status/linkneeds.go",
		pkg: "node/status", tests: "^TestLinkBetweenNonVotersIsNeeded", right: "return n.awaited[l]", wrong: "return true"})
}

// calmBugs each make a guard or the scheduler harm a healthy cluster. Ordinary events must show that.
var calmBugs = []bug{
	{name: "a store's health comes before separation", file: "internal/storeorder/storeorder.go", violates: "loss of redundancy",
		right: "a.Sharing.Compare(b.Sharing), cmp.Compare(b.Fit, a.Fit)", wrong: "cmp.Compare(b.Fit, a.Fit), a.Sharing.Compare(b.Sharing)"},
	{name: "a late survivor judges its catalog before it has caught up", file: "node/history/guard.go",
		violates: "but not catalog-behind",
		right:    "if e.verdict != behind && e.judgedIn == g.generation() {",
		wrong: "if e.kind == fromStore && e.Generation > g.generation() && e.Node != g.o.Self { e.verdict = foreign }\n" +
			"if e.verdict != behind {"},
	{name: "a node that is catching up counts as outdated", file: "node/history.go", violates: "but not outdated-state",
		right: "h.n.history.Outdated()", wrong: "h.n.history.Held()"},
	{name: "builds count as related without a comparison", file: "node/controller/replication/decide.go",
		violates: "a small release waits",
		right:    "case r.follows(other):", wrong: "case r.target == other.target && min(r.size, other.size) >= minSharedBytes:"},
	{name: "a job that writes is stalled, and loses its data", file: "node/controller/replication/observe.go",
		violates: "data crosses a link once",
		right:    "r.idle = min(time.Since(j.advanced), time.Since(store.Ended))",
		wrong:    "r.idle = time.Since(j.advanced)\nif j.stopped != nil { time.AfterFunc(20*time.Second, j.discard) }"},
	{name: "a slow store's packs hold up a small release", file: "node/memory.go",
		violates: "a small release waits|ordinary work completes: upload", // its replication or its publish
		right:    "m.packs.SetReserve(packReserve)", wrong: "_ = packReserve"},
	{name: "the links of a crashed node count as failed", file: "node/member/inquiry.go", violates: "but not link-down",
		right: "return failed && r.Links.Link(from, to).State == links.Down",
		wrong: "link := r.Links.Link(from, to)\nreturn link.State == links.Down && (failed || time.Since(link.Since) >= linkDelay)"},
}
