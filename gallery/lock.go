package gallery

import "time"

// LockLevel specifies what a management lock forbids.
type LockLevel string

// The lock levels.
const (
	LockCanNotDelete LockLevel = "CanNotDelete"
	LockReadOnly     LockLevel = "ReadOnly"
)

// LockType is the ARM resource type of locks.
const LockType = "Microsoft.Authorization/locks"

// Limits of locks.
const (
	MaxLocksPerScope = 20
	MaxLockNotes     = 512 // bytes
	maxLockOwners    = 16
	maxExtensionName = 260
)

// Lock protects a scope and everything below it from all users.
type Lock struct {
	Scope     string    `cbor:"1,keyasint"`
	Name      string    `cbor:"2,keyasint"`
	Level     LockLevel `cbor:"3,keyasint"`
	Notes     string    `cbor:"4,keyasint,omitempty"`
	Owners    []string  `cbor:"5,keyasint,omitempty"` // application ids; informational
	ETag      uint64    `cbor:"6,keyasint,omitempty"`
	Created   time.Time `cbor:"7,keyasint,omitzero"`
	CreatedBy string    `cbor:"8,keyasint,omitempty"`
}

// ID returns the lock's resource id.
func (l *Lock) ID() string { return l.Scope + "/providers/" + LockType + "/" + l.Name }

// Validate checks the rules that need no state.
func (l *Lock) Validate() error {
	var f faults
	f.extensionName(l.Name)
	f.unless(l.Level == LockCanNotDelete || l.Level == LockReadOnly, "properties.level",
		"%.40q: must be CanNotDelete or ReadOnly", l.Level)
	f.text("properties.notes", l.Notes, MaxLockNotes)
	for _, owner := range withinLimit(&f, "properties.owners", l.Owners, maxLockOwners) {
		f.text("properties.owners", owner, 128)
	}
	return f.err()
}

// CheckExtensionName validates the name of a lock or a diagnostic setting.
func CheckExtensionName(name string) error {
	var f faults
	f.extensionName(name)
	return f.err()
}

func (f *faults) extensionName(name string) {
	f.unless(madeOf(name, maxExtensionName, " ._-()") && name[len(name)-1] != '.', "name",
		"%.64q: must be 1 to %d letters, digits, spaces and ._-(), not ending with a period", name, maxExtensionName)
}
