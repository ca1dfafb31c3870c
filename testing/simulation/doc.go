// Package simulation runs whole clusters in virtual time: nodes as `loggia server` runs them, with Raft, gossip, TLS and
// HTTP, over a simulated network and in-memory stores that fail by rule.
//
// TestModel lets two tenants run seeded random operations, mixed with faults, and compares the cluster with a reference
// model. Its hosts run `loggia agent` and `loggia pull --follow`. A failure prints the broken property, the seed and the
// operations. The seed fixes the choices but not the goroutine schedule, so a failure can take a few runs to repeat.
//
// TestSilentFaults damages the stores of several regions at once, while replicas are removed, drained and collected. An
// oracle reads the stores at every deletion.
//
// TestLiveness heals only a core that holds a quorum, leaves all other faults in place, and requires progress in the core.
//
// TestCalm has only ordinary events, such as restarts and slow links. It requires that no node stops, no problem lacks a
// cause, no data crosses a link twice, and no small release waits for unrelated data.
//
// TestRestoreOfAnyAge restores a backup from a random moment of a history, and takes the later changes over.
//
// TestRevertOfAnyNodes returns a random set of nodes to earlier files. The cluster must heal or stop, and lose nothing.
//
// To cover a new feature, add one op_SUBJECT_test.go file (op_locks_test.go is a short one):
//
//   - Declare what the cluster acknowledges as a fact, keep it in sim.model, and verify it in its check method.
//   - Register the operations in init. Send writes through sim.write, with the refusals that the model predicts.
//   - Send downloads through sim.read, sim.deny or sim.readIf, which also check the bytes and the activity log.
package simulation
