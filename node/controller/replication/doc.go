// Package replication is the controller that creates the replicas that the cluster state assigns to this node's region.
package replication
