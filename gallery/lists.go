package gallery

// Limits of the lists of versions, definitions and locks.
const (
	MaxVersionDisks    = MaxLUN + 2 // the OS disk, and a data disk at each LUN
	MaxImageFeatures   = maxFeatures
	MaxDisallowedTypes = maxDiskTypes
	MaxLockOwners      = maxLockOwners
)

// withinLimit returns a list whose content is to be validated. If the list is too long, it records that and returns nil,
// so that the cost of a refusal does not grow with the list.
func withinLimit[T any](f *faults, field string, list []T, limit int) []T {
	if len(list) > limit {
		f.add(field, "at most %d", limit)
		return nil
	}
	return list
}
