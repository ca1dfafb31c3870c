// Package chunks serves the bytes: uploads, and disks that are pulled.
package chunks
