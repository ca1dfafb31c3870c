// Package stream decompresses whole files: xz, gzip, zstd, bzip2 and lz4.
package stream
