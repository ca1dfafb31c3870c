// Package checksum parses the checksums that users give for downloads.
package checksum
