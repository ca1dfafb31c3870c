// Package fakepve imitates qm and pvesh on a Proxmox VE node, as far as the agent's driver uses them.
//
// It follows the behavior of Proxmox VE 9.2's source, including its failures: qm template and pvesh delete exit 0 if their
// task fails, qm destroy only warns about a disk that it cannot free, a task's worker outlives its command, qm knows
// only the local node's VMs, and a storage's listing can leave out a volume. It has never been compared with a running node.
package fakepve
