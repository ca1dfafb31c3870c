// Package status serves the health checks and the /v1 routes that report the status of the cluster and its replicas.
package status
