package catalog

import (
	"slices"
	"strings"
)

// SignatureSetting and a signature's id name that signature among the settings of a version.
const SignatureSetting = "signatures."

// mutable lists the members of entries that a request can change on an existing resource.
var mutable = map[Kind][]string{
	KindGallery: {"tags", "description", "maxStaleSeconds", "softDeleteDays"},
	KindDefinition: {"tags", "description", "endOfLifeDate", "features", "allowUpdateImage", "recommendedVCPUs", "recommendedMemory",
		"disallowedDiskTypes", "releaseNoteUri", "defaultEncryptionSet", "requireEncryption", "customActions"},
	KindVersion: {"tags", "regions", "excludeFromLatest", "endOfLifeDate", "blockDeletionBeforeEndOfLife", "customActions"},
}

// Mutable reports whether a takeover can apply a member of the entry that has a kind and a name. It lists a difference in
// any other member as a conflict.
func Mutable(kind Kind, name, member string) bool {
	if member == "eula" || member == "privacyStatementUri" {
		return strings.Contains(name, "/@") // only an application's can change
	}
	return slices.Contains(mutable[kind], member) || strings.HasPrefix(member, SignatureSetting)
}
