// Package repository stores the packs of one domain and one replica slot in one store.
//
// docs/reference/formats/repository.md describes the keys and small objects. Readers rely on the live segments that the caller
// takes from the cluster state. Writers rely on those and on their own segments. Store listings are used only to find
// objects that a successor can adopt. The caller excludes keys that are marked for deletion, both from the live
// segments and, through the skip function, from Adopt.
package repository
