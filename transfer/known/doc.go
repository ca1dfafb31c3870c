// Package known caches the manifests of local disk images that were published or pulled, so that a later pull can use
// them as seeds without chunking them again.
//
// The cache has a size limit, and modifying an image invalidates its entry. Callers hash every chunk that they read
// from an image. A manifest file starts with the line "loggia known 1\n". Node records follow in any order: the id
// (32 bytes), the length (u32, little-endian) and the node. The last record has length 0 and the root's id.
package known
