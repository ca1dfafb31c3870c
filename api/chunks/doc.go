// Package chunks serves the /v1 routes that upload and download disks as chunks and frames.
package chunks
