package main

const livenessTest = "^TestLiveness$"

func init() {
	for _, b := range livenessBugs {
		b.name = "liveness: " + b.name
		b.rule = "L1"
		b.pkg = "testing/simulation"
		b.tests = livenessTest
		bugs = append(bugs, b)
	}
}

// livenessBugs each remove a mechanism that keeps healthy regions working. Random faults that never heal must show that.
var livenessBugs = []bug{
	{name: "the leader never hands over", file: "node/links/handover.go", violates: "the core accepts writes",
		right: "h.handOver(ctx, c)", wrong: "_ = c"},
	{name: "two job slots replace the scheduler", file: "node/controller/replication/decide.go", violates: "the core completes each replica",
		right: "p.visitWaiting(r)\n\t\tcase running:\n\t\t\tp.visitRunning(r)",
		wrong: "if len(p.jobs)+len(p.start) < 2 { p.start = append(p.start, r) }"},
}
