// Package hosts runs the built agent against a real cluster and real platforms. One scenario takes each platform through
// releases, rollbacks, revocations and pruning, and kills the agent around every command that changes the platform.
// make test-hosts installs the platforms and runs it, as root.
package hosts
