package main

func init() {
	for _, b := range simulatedBugs {
		b.name, b.pkg, b.tests = "simulation: "+b.name, "testing/simulation", "^TestModel$"
		bugs = append(bugs, b)
	}
}

const documented = "requests succeed or are refused as documented: "

// simulatedBugs are faults of a released version, which the simulation's reference model must find.
var simulatedBugs = []bug{
	{name: "a first node without its data creates a second cluster", file: "node/bootstrap.go", violates: "nodes agree",
		right: "keeper.CheckUnowned(ctx); err != nil {", wrong: "keeper.CheckUnowned(ctx); err != nil && false {"},
	{name: "a restore leaves no operator token", file: "node/recovery/restore.go", violates: documented + "the restore left no",
		right: "token.save(l.Dir); err != nil {", wrong: "error(nil); err != nil {"},
	{name: "GC stays off unseen", file: "node/status/checks.go", violates: documented + "status does not say",
		right: "if !v.Cluster().CollectionOff {", wrong: "if true {"},
	{name: "a fast clock purges soft-deleted versions", file: "node/raftclient/clockguard.go", violates: "nothing protected",
		right: "hold == nil && to.Sub(from) > maxUnconfirmedJump {", wrong: "hold == nil && to.Sub(from) > 100*maxUnconfirmedJump {"},
	{name: "retention runs right after a restore", file: "fsm/state/expiryhold.go", violates: "nothing protected",
		right: "case c == nil:", wrong: "case c == nil || c.ExpiryHold != nil && c.ExpiryHold.Reason == gallery.HoldRecovery:"},
	{name: "a rolled-back sole node keeps serving", file: "node/data/stores/history.go", violates: "nothing protected",
		right: "h.newest = max(h.newest, epoch)", wrong: "h.newest = min(h.newest, epoch)"},
}
