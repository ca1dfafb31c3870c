// Package galleries applies the commands of galleries, definitions, versions and mirrors. Mirrors belong here because
// a mirror and the version that it imports change in the same entry.
package galleries

import "loggia/fsm/machine/internal/apply"

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(versionPurge),
	apply.Handle(expireDeletedVersions),
	apply.Handle(retentionApply),
	apply.Handle(versionDelete),
	apply.Handle(versionWithdraw),

	apply.Handle(regionDrain),

	apply.Handle(galleryPut),
	apply.Handle(galleryDelete),
	apply.Handle(galleryShare),

	apply.Handle(imagePut),
	apply.Handle(imageDelete),

	apply.Handle(versionImported),
	apply.Handle(versionImportedDisks),
	apply.Handle(versionImportFailed),

	apply.Handle(mirrorPut),
	apply.Handle(mirrorSync),
	apply.Handle(mirrorDelete),
	apply.Handle(mirrorReport),

	apply.Handle(pricesPut),

	apply.Handle(versionPut),
}
