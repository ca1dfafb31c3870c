package main

// bug is a mutation: a piece of correct code and its faulty replacement.
type bug struct {
	name  string // what goes wrong
	rule  string // the invariant that it breaks, if any
	file  string
	right string // must occur exactly once in the file
	wrong string
	pkg   string // the package whose tests must catch it
	tests string // a pattern for go test -run

	violates string // for the simulation: a pattern for the failure that it must report
	often    string // for the simulation: a pattern for the operations that reach the bug, which then run more often
}

var bugs = []bug{
	// The replicated state machine.
	{name: "a repeated request takes effect again", rule: "M2", file: "fsm/machine/requests.go", pkg: "fsm/machine", tests: ".",
		right: `if e.RequestID == "" {
		return command.Result{}, false, nil`, wrong: `if e.RequestID != "!" {
		return command.Result{}, false, nil`},
	{name: "a rejected command leaves rows behind", rule: "M6", file: "fsm/machine/apply.go", pkg: "fsm/machine", tests: ".",
		right: "at.Abort()\n\t\tat.Tx = st.Begin(index, term, e.Time)\n\t\tr.Err", wrong: "r.Err"},
	{name: "the state's time goes back", rule: "M5", file: "fsm/state/state.go", pkg: "fsm/machine", tests: "TimeNeverGoesBack",
		right: "if at.After(meta.Time) {", wrong: "if !at.IsZero() {"},
	{name: "a corrupt snapshot is restored", rule: "M7", file: "fsm/state/restore.go", pkg: "fsm/state", tests: ".",
		right: "if !bytes.Equal(flat(tx.meta.Sum[:]), flat(h.Sum)) || !tx.meta.Time.Equal(h.Time) {", wrong: "if false {"},
	{name: "an entry that is applied twice counts twice", rule: "M4", file: "fsm/machine/machine.go", pkg: "fsm/machine", tests: ".",
		right: "if index <= before.Index() {", wrong: "if index < before.Index() {"},
	{name: "a report under an expired claim is accepted", rule: "D5", file: "fsm/machine/internal/replicas/replica.go", pkg: "fsm/machine", tests: ".",
		right: "if r.Claim == nil || r.Claim.Epoch != epoch {", wrong: "if r.Claim == nil {"},
	{name: "a completion under an old repository epoch is accepted", rule: "D5", file: "fsm/machine/internal/replicas/repository.go", pkg: "fsm/machine", tests: ".",
		right: "if old.Epoch != epoch {", wrong: "if old.Epoch < epoch {"},
	{name: "replication progress decreases", rule: "D6", file: "fsm/machine/internal/replicas/replica.go", pkg: "fsm/machine", tests: ".",
		right: "Sent: max(old.Sent, p.Sent)", wrong: "Sent: p.Sent"},
	{name: "the last complete replica is retired", rule: "D11", file: "fsm/machine/internal/replicas/plan.go", pkg: "fsm/machine", tests: ".",
		right: "case r.State == gallery.ReplicaRetiring && completed:", wrong: "case r.State == gallery.ReplicaRetiring && (completed || anyComplete || true):"},
	{name: "GC marks data that was completed after its mark phase", rule: "D2", file: "fsm/machine/internal/replicas/gc.go", pkg: "fsm/machine", tests: ".",
		right: "if old.Changed > c.Marked {", wrong: "if old.Changed > c.Marked+1 {"},
	{name: "GC deletes marked keys while an older claim is active", rule: "D2", file: "fsm/machine/internal/replicas/gc.go", pkg: "fsm/machine", tests: ".",
		right: "if epoch := olderClaim(e.Tx, c.Repository, c.Epoch); epoch != 0 {", wrong: "if epoch := olderClaim(e.Tx, c.Repository, c.Epoch); epoch == 1 {"},

	// Consensus.
	{name: "a deposed leader serves strong reads", rule: "M1", file: "cluster/consensus/read.go", pkg: "cluster/consensus", tests: ".",
		right: "answers <- err == nil && t == term", wrong: "answers <- err == nil && t == t"},
	{name: "a failed write to the Raft log is retried", rule: "C1", file: "cluster/consensus/logstore.go", pkg: "cluster/consensus", tests: ".",
		right: "if err := fn(); err != nil {\n\t\treturn c.stop(fmt.Errorf(\"%s: %w\", what, err))", wrong: "if err := fn(); err != nil {\n\t\treturn fmt.Errorf(\"%s: %w\", what, err)"},
	{name: "a damaged log entry is applied", rule: "C1", file: "cluster/consensus/logstore.go", pkg: "cluster/consensus", tests: ".",
		right: "|| binary.BigEndian.Uint32(l.Extensions[n:]) != sum(l) {", wrong: "{"},
	{name: "a recovery reuses a Raft index", rule: "C8", file: "cluster/consensus/recovery.go", pkg: "cluster/consensus", tests: "RecoveryWithoutQuorum",
		right: "return Position{p.Index + leap,", wrong: "return Position{p.Index + 1,"},
	{name: "a follower's old snapshot is newer than a recovery", rule: "C8", file: "cluster/consensus/recovery.go", pkg: "cluster/consensus", tests: "RecoveryWithoutQuorum",
		right: "p.Term + leap}", wrong: "p.Term + 1}"},
	{name: "a part of an append commits the follower's conflicting tail", rule: "M3", file: "cluster/consensus/progress.go", pkg: "cluster/consensus", tests: "ConflictingTail",
		right: "min(args.LeaderCommitIndex, rest[0].Index-1)", wrong: "args.LeaderCommitIndex"},

	// Health.
	{name: "gray: a leader that cannot commit keeps its lease", file: "cluster/consensus/progress.go", pkg: "cluster/consensus", tests: "Yields",
		right: "if time.Now().Before(p.sitOutUntil) {", wrong: "if false {"},
	{name: "gray: one bad object counts as a failing store", file: "blobstore/monitor/reads.go", pkg: "blobstore/monitor", tests: "ReadVerdicts",
		right: "m.tryRead(ctx, control, noRetries)", wrong: "m.tryRead(ctx, key+control[:0], noRetries)"},

	// Chunks, packs and replication.
	{name: "frames from a client are not verified", rule: "D3", file: "transfer/intake/frames.go", pkg: "transfer/intake", tests: ".",
		right: "if got := ids[i]; got != ref.ID {", wrong: "if got := ids[i]; got.IsZero() {"},
	{name: "spans are adopted whose base is gone", rule: "D2", file: "transfer/intake/adopt.go", pkg: "transfer/intake", tests: ".",
		right: "if err != nil || !s.hasAllChunks(leaf, old) {", wrong: "if err != nil {"},
	{name: "a corrupt pack is adopted", rule: "D3", file: "transfer/repository/adopt.go", pkg: "transfer/repository", tests: "Adopt",
		right: "!w.opts.AdoptUnverified {", wrong: "false {"},
	{name: "a restarted node reuses an upload's lease", rule: "D4", file: "node/data/upload/uploads.go", pkg: "testing/simulation",
		tests: "BadLeftovers/upload,_intact", right: "row == nil && up.State == gallery.UploadOpen", wrong: "up.State == gallery.UploadOpen"},
	{name: "frames from another region are not verified", rule: "D3", file: "transfer/replicate/verify.go", pkg: "transfer/replicate", tests: "Corrupt|Misbehaving|Wrong|PeekVerifies|DifferentChunks",
		right: "if id != refs[i].ID {", wrong: "if id.IsZero() {"},
	{name: "data is indexed before it is durable", rule: "D1", file: "transfer/repository/writersegments.go", pkg: "transfer/repository", tests: ".",
		right: "if err := w.await(ctx, sent); err != nil {", wrong: "if err := ctx.Err(); err != nil {"},
	{name: "a pulled chunk is not checked", rule: "D10", file: "transfer/pull/place.go", pkg: "transfer/pull", tests: ".",
		right: "if id != p.claimed[i].ID {", wrong: "if id.IsZero() {"},
	{name: "cloned blocks are hashed from the seed", rule: "D10", file: "transfer/pull/seedextent.go", pkg: "transfer/pull", tests: "^TestCloning$",
		right: "if !cloned {", wrong: "if cloned || !cloned {"},
	{name: "a reader gets chunks without authorization", rule: "S2", file: "transfer/serve/tree.go", pkg: "transfer/serve", tests: ".",
		right: "return !may(r.ID)", wrong: "return false"},
	{name: "GC deletes data that an active claim is writing", rule: "D2", file: "transfer/collect/run.go", pkg: "transfer/collect", tests: ".",
		right: "return epoch > r.first.Index || r.open[epoch] || epoch == r.Writer.Epoch()", wrong: "return epoch == r.Writer.Epoch()"},
	{name: "GC deletes unaccounted data without confirmation", rule: "D2", file: "transfer/collect/run.go", pkg: "transfer/collect", tests: ".",
		right: "if !r.Accept && float64(r.report.Unaccounted)", wrong: "if !r.Accept && -float64(r.report.Unaccounted)"},

	{name: "GC keeps the corrupt one of two duplicate chunks", rule: "D11", file: "transfer/collect/run.go", pkg: "transfer/collect", tests: ".",
		right: "if err := r.spareDuplicates(ctx); err != nil {", wrong: "if err := ctx.Err(); err != nil {"},
	{name: "GC overlooks an unmarked duplicate", rule: "D2", file: "transfer/collect/duplicates.go", pkg: "transfer/collect", tests: "KeepsIntactDuplicate",
		right: "d.shared, d.explained = true, true", wrong: "d.explained = true"},
	{name: "GC deletes a pack that a later replica needs", rule: "D2", file: "transfer/collect/follow.go", pkg: "transfer/collect", tests: "Later",
		right: "if !ok {", wrong: "if !ok && false {"},
	{name: "GC drops the old copies without reading the defragmented ones back", rule: "D2", file: "transfer/collect/compact.go", pkg: "transfer/collect",
		tests: "DefragmentedPacksAreReadBack", right: "if err := c.Repository.VerifyPack(c.ctx, p); err != nil {", wrong: "if err := c.ctx.Err(); err != nil {"},
	{name: "GC leaves a reused pack out of the index", rule: "D2", file: "transfer/collect/rewrite.go", pkg: "transfer/collect", tests: "LaterReuse",
		right: "slices.ContainsFunc(s.dead, revived) {", wrong: "slices.ContainsFunc(s.dead[:0], revived) {"},
	{name: "custody: a repair drops a pack whose chunks it has not replaced", rule: "D9", file: "node/data/repair/round.go", pkg: "node/controller/scrub", tests: ".",
		right: "needed, err := n.mayNeed(dir)", wrong: "needed, err := false, error(nil)\n\t\tdrop[p] = true"},
	{name: "custody: a repair does not read its new packs back", rule: "D9", file: "node/data/repair/round.go", pkg: "node/controller/scrub", tests: ".",
		right: "return n.w.ReadBack(ctx)", wrong: "return nil"},
	{name: "custody: a read-back takes the index as proof", rule: "D13", file: "node/controller/scrub/diskreader.go", pkg: "node/controller/scrub", tests: "ReadBack",
		right: "return ok && began >= r.since, err", wrong: "return ok || began < r.since, err"},
	{name: "custody: GC deletes a kept copy", rule: "D13", file: "node/controller/gc/state.go", pkg: "testing/e2e", tests: "TestRemovedReplicaIsKeptForRepair",
		right: "case t.Kept:", wrong: "case false:"},
	{name: "custody: GC deletes an unindexed pack that a version needs", rule: "D2", file: "transfer/collect/spare.go", pkg: "transfer/collect", tests: "Unindexed",
		right: "return dir, !ok, err", wrong: "return dir, !ok && false, err"},
	{name: "custody: GC deletes another writer's objects", rule: "D2", file: "transfer/collect/listing.go", pkg: "transfer/collect", tests: "AnotherWriter",
		right: "if s.Leases == nil ||", wrong: "if true ||"},
	{name: "custody: a sweep ignores damage that is newer than its list", rule: "D2", file: "transfer/collect/replacements.go", pkg: "node/controller/gc", tests: ".",
		right: "case replaced:", wrong: "case replaced || bad == nil:"},
	{name: "custody: after a restore, GC deletes a copy that moved since the backup", rule: "D13", file: "node/controller/scrub/found.go", pkg: "testing/simulation", tests: "TestMovedVersionSurvivesARestore",
		right: "if !recovered(v) {", wrong: "if true {"},
	{name: "custody: GC deletes what a damaged version in another repository needs", rule: "D2", file: "node/controller/gc/state.go", pkg: "node/controller/gc", tests: "DamagedVersionElsewhere",
		right: "s.Sought, s.Doubtful = foreignDisks(v, j.key)", wrong: "_, s.Doubtful = foreignDisks(v, j.key)"},
	{name: "custody: a replica completes without its packs", rule: "D1", file: "transfer/repository/verify.go", pkg: "transfer/repository", tests: "Confirm",
		right: "return lost, absent", wrong: "return lost, errors.Unwrap(errors.Unwrap(absent))"},
	{name: "a scrub skips version records", rule: "D9", file: "transfer/scrub/records.go", pkg: "transfer/scrub", tests: ".",
		right: "if !c.reads(root) {", wrong: "if true {"},
	{name: "the rarest data is not fetched first", file: "transfer/replicate/pick.go", pkg: "transfer/replicate", tests: "Rarest",
		right: "uint64(d.holders(p))<<56 | mine>>8", wrong: "mine"},
	{name: "replication uses a base disk with another LUN", file: "node/controller/replication/base.go", pkg: "node/controller/replication", tests: "BaseSelection",
		right: "if d.LUN != version.Disks[at].LUN || d.Disk == disk.ID {", wrong: "if at < 0 || d.Disk == disk.ID {"},

	// Stores and untrusted input.
	{name: "a truncated body is accepted as complete", rule: "D10", file: "blobstore/exact.go", pkg: "blobstore/...", tests: "Exact|Short|Suite|Contract|Store",
		right: "case err == io.EOF && e.left > 0:", wrong: "case err == io.EOF && e.left < 0:"},
	{name: "a range beyond the object is silently truncated", rule: "D10", file: "blobstore/exact.go", pkg: "blobstore/...", tests: "Exact|Range|Suite|Contract|Store",
		right: "if off < 0 || off > size || n > size-off {", wrong: "if off < 0 || off > size {"},
	{name: "a frame decompresses beyond its declared size", rule: "S5", file: "transfer/codec/decoder.go", pkg: "transfer/codec", tests: ".",
		right: "zstd.WithDecodeAllCapLimit(true)", wrong: "zstd.WithDecodeAllCapLimit(false)"},
	// With the guard broken, only a test that opens no connection may run.
	{name: "imports reach the operator's own networks", rule: "S4", file: "internal/outgoing/policy.go", pkg: "internal/outgoing", tests: "^TestDials$",
		right: "open := ip.IsGlobalUnicast() && !ip.IsPrivate()", wrong: "open := ip.IsGlobalUnicast()"},

	// Catalogs and loggia rescue.
	{name: "a catalog keeps an entry that a revocation has outdated", file: "node/controller/cataloger/pass.go", pkg: "node/controller/cataloger", tests: "FollowsTheState",
		right: "len(have) == 1 && have[0].Sum == w.sum", wrong: "len(have) == 1"},
	{name: "a catalog entry outlives its data", rule: "D14", file: "node/controller/cataloger/retire.go", pkg: "node/controller/gc", tests: "EntryGoesBefore",
		right: "|| held || stays ||", wrong: "|| true || held || stays ||"},
	{name: "a rescue prefers the older entry", file: "cmd/loggia/workflow/rescue/inventory.go", pkg: "cmd/loggia/workflow/rescue", tests: "NewestEntryWins",
		right: "return b.key.Compare(a.key.Position)", wrong: "return a.key.Compare(b.key.Position)"},
	{name: "a restore replaces the only usable data key", rule: "D14", file: "node/controller/cataloger/judge.go", pkg: "testing/simulation", tests: "RestoreOfAnyAge",
		right: "if rec.dataKey != nil {", wrong: "if rec.dataKey != nil && false {"},
	{name: "garbage collection after a restore deletes a later version", rule: "D14", file: "node/controller/cataloger/retire.go", pkg: "testing/simulation", tests: "RestoreOfAnyAge",
		right: "if len(v.unknown[domain]) == 0 {", wrong: "if true {", violates: "a restore destroys nothing"},
	{name: "a restore forgets a later revocation", rule: "D14", file: "node/controller/cataloger/judgeversions.go", pkg: "testing/simulation", tests: "RestoreOfAnyAge",
		right: "case entry.Revocation != nil && own == nil &&", wrong: "case false && own == nil &&"},

	// What an operator relies on.
	{name: "an urgent replication waits for others under a low limit", file: "transfer/pace/flow.go", pkg: "node/data/bandwidth", tests: "SmallLimits",
		right: "return f.virtual < o.virtual", wrong: "return f.virtual > o.virtual"},
	{name: "a store without its identity object is treated as new", file: "node/data/stores/identity.go", pkg: "testing/e2e", tests: "TestStoreWithoutIdentityObject",
		right: "former, err := m.former(ctx, c, s)", wrong: "former, err := gallery.StoreID(\"\"), error(nil)"},
	{name: "a replica is marked unreachable at once", rule: "D8", file: "node/controller/leader/leader.go", pkg: "node/controller/leader", tests: "Unreachable",
		right: "now.Sub(r.Wanted) < unreachableAfter {", wrong: "now.Sub(r.Wanted) < 0 {"},
	{name: "a new leader expires claims at once", rule: "D5", file: "node/controller/leader/leader.go", pkg: "node/controller/leader", tests: "Successor",
		right: "if ok && now.Sub(led) < l.o.Lease {", wrong: "if ok && now.Sub(led) < 0 {"},
	{name: "a new leader trusts its own clock", rule: "M5", file: "internal/steady/agree.go", pkg: "internal/steady", tests: ".",
		right: "v.Right = same > (len(others)+1)/2", wrong: "v.Right = same > 0"},
	{name: "a partitioned region serves reads forever", rule: "D7", file: "gallery/resource.go", pkg: "gallery", tests: ".",
		right: "|| age <= g.MaxStale {", wrong: "|| age >= 0 {"},
	{name: "hosts: the release is what the region has, not what was released", file: "node/hostview/release.go", pkg: "node/hostview", tests: ".",
		right: "f.visible(row, audience) {", wrong: "f.visible(row, audience) && targets(row, region) {"},
	{name: "hosts: one without an image is ready", file: "node/hostview/ready.go", pkg: "node/hostview", tests: ".",
		right: `return e.version != "" && current.Is`, wrong: "return current.Is"},
	{name: "hosts: one that offers a revoked version is ready", file: "node/hostview/ready.go", pkg: "node/hostview", tests: ".",
		right: "if len(offer.revoked) == 0 {", wrong: "if true {"},
	{name: "hosts: a refusal outlives the signature that cures it", file: "node/hostview/ready.go", pkg: "node/hostview", tests: ".",
		right: "return e.signed.After(t) &&", wrong: "return false &&"},
	{name: "hosts: one whose scope has lapsed is not counted", file: "node/hostview/query.go", pkg: "node/hostview", tests: ".",
		right: "|| !follows(host, n, r):", wrong: "|| !f.reads(host, n):"},
	{name: "hosts: a page has any size", file: "node/hostview/query.go", pkg: "node/hostview", tests: ".",
		right: "if pageBytes >= maxPageBytes {", wrong: "if pageBytes < 0 {"},
	{name: "an upload uses a base that the caller may not read", rule: "S2", file: "node/data/upload/bases.go", pkg: "node/data/upload", tests: ".",
		right: "return err == nil\n", wrong: "return true\n"},
}
