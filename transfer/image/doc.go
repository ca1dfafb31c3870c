// Package image finds the disks in a file as users download it: compressed, in an archive, or both.
// It refuses files that are recognizably not a complete disk. See docs/reference/publishing.md.
//
// Each layer turns one random-access file into another. Compressed data is decompressed to an unlinked
// sparse scratch file; tar members are read in place. Member names are never used as paths.
package image
