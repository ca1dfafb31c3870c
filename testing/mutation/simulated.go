package main

func init() {
	for _, b := range simulatedBugs {
		b.name = "simulation: " + b.name
		b.pkg = "testing/simulation"
		b.tests = "^TestModel$"
		bugs = append(bugs, b)
	}
}

const documented = "requests succeed or are refused as documented: "

// simulatedBugs are faults of a released version, which the simulation's reference model must find.
var simulatedBugs = []bug{
	{name: "a catalog misses a revocation", file: "node/controller/cataloger/describe.go", violates: "a store describes its versions",
		right: "if r := v.Revocation(row.Ref); r != nil {", wrong: "if r := v.Revocation(row.Ref); r != nil && false {",
		often: "^revoke a version$|check the catalogs"},
	{name: "a first node without its data creates a second cluster", file: "node/bootstrap.go", violates: "nodes agree",
		right: "manager.CheckUnowned(ctx); err != nil {", wrong: "manager.CheckUnowned(ctx); err != nil && false {",
		often: "lose the first node"},
	{name: "a restore leaves no operator token", file: "node/recovery/restore.go", violates: documented + "the restore left no",
		right: "token.save(l.Dir); err != nil {", wrong: "error(nil); err != nil {",
		often: "restore a backup$"},
	{name: "status does not report that GC is off", file: "node/status/problems.go", violates: documented + "status does not say",
		right: "if !v.Cluster().CollectionOff {", wrong: "if true {",
		often: "restore a backup$"},
	{name: "a fast clock purges soft-deleted versions", file: "node/raftclient/clockguard.go", violates: "nothing protected",
		right: "hold == nil && to.Sub(from) > maxUnconfirmedJump {", wrong: "hold == nil && to.Sub(from) > 100*maxUnconfirmedJump {",
		often: "start 10 days ahead"},
	{name: "retention runs right after a restore", file: "fsm/state/expiryhold.go", violates: "nothing protected",
		right: "case c == nil:", wrong: "case c == nil || c.ExpiryHold != nil && c.ExpiryHold.Reason == gallery.HoldRecovery:",
		often: "restore a backup$"},
	{name: "a rolled-back sole node keeps serving", file: "node/data/stores/history.go", violates: "nothing protected",
		right: "h.newest = max(h.newest, epoch)", wrong: "h.newest = min(h.newest, epoch)",
		often: "roll a data directory back"},

	{name: "revocation: a mirror remembers only the last checksum", file: "internal/feature/feature.go",
		violates: "the mirror's image has the versions", right: "12 // an image remembers", wrong: "99 // an image remembers",
		often: "vendor's file|earlier build"},
	{name: "revocation: a host installs the version again after a restore", file: "agent/follow/memory.go",
		violates: "a host never installs", right: "; !undone {", wrong: "; !undone && false {",
		often: "before a revocation"},
	{name: "revocation: no backup follows it", file: "node/controller/backup/changes.go", violates: "revoked content never returns",
		right: "max(c.rewrapped, s.LastUserChange())", wrong: "c.rewrapped",
		often: "newest scheduled backup"},
	{name: "revocation: deleting the version reopens its SAS URLs", file: "fsm/state/export.go", violates: "revoked content never returns",
		right: "revoked = v.revokedAndDeleted(s.Disk)", wrong: "_ = v.revokedAndDeleted(s.Disk)",
		often: "export, revoke and delete"},
	{name: "hosts: one that lacks the release is ready", file: "node/hostview/ready.go", violates: "a ready host had the release",
		right: `e.version != "" && current.Is(e.version, e.root) &&`, wrong: `e.version != "" &&`,
		often: "release to a host|switch a host"},
	{name: "rollouts: every host gets the version", file: "fsm/state/assignment.go", violates: "no host outside the started waves",
		right: " || v.RolloutMember(r, host.ID) == nil {",
		wrong: " || r.State != gallery.RolloutRunning && v.RolloutMember(r, host.ID) == nil {",
		often: "roll out in waves"},
	{name: "rollouts: one keeps running after a restore", file: "fsm/machine/internal/releases/rollout.go", violates: "a rollout stops and ends",
		right: "if r.State == gallery.RolloutRunning {", wrong: "if false {",
		often: "roll out in waves"},
	{name: "a restart loses a partitioned site's downloads", file: "node/activity.go", violates: "retention never deletes",
		right: "n.downloads.Open(n.config.Data)", wrong: "",
		often: "keep used versions"},
	{name: "staleness counts from the last read", file: "node/raftclient/reads.go", violates: "within its limit on staleness",
		right: "_ = r.once(ctx)", wrong: "",
		often: "limit on staleness"},
	{name: "a drain moves the destination's latest", file: "fsm/machine/internal/galleries/drain.go", violates: "the drain moved latest",
		right: "&& keepLatest(e.View, &row, c.To) {", wrong: "&& false {",
		often: "drain a region"},
	{name: "a channel accepts an outdated signature", file: "fsm/machine/internal/releases/signature.go", violates: "require an outdated signature",
		right: " && coversStatement(view, ref, b.Digest)", wrong: "",
		often: "require a key on a channel"},
}
