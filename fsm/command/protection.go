package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindLockPut               Kind = 290
	KindLockDelete            Kind = 291
	KindVersionPurge          Kind = 292
	KindExpireDeletedVersions Kind = 293
)

var protectionDefs = []Def{
	declare[LockPut, gallery.Lock]("lock.put", feature.Locks, byUser),
	declare[LockDelete, noValue]("lock.delete", feature.Locks, byUser),
	declare[VersionPurge, noValue]("version.purge", feature.SoftDelete, byUser),
	declare[ExpireDeletedVersions, Expired]("upkeep.expireDeletedVersions", feature.SoftDelete, byLeader),
}

// LockExempt marks a user command that locks do not block.
type LockExempt interface{ IgnoresLocks() }

// LockPut creates or replaces a lock on an existing scope. Its result is the *gallery.Lock.
type LockPut struct {
	Lock gallery.Lock `cbor:"1,keyasint"`
	If   Precondition `cbor:"2,keyasint,omitzero"`
}

// LockDelete removes a lock.
type LockDelete struct {
	Scope string       `cbor:"1,keyasint"`
	Name  string       `cbor:"2,keyasint"`
	If    Precondition `cbor:"3,keyasint,omitzero"`
}

// VersionPurge permanently deletes a soft-deleted version.
type VersionPurge struct {
	Ref gallery.VersionRef `cbor:"1,keyasint"`
}

// ExpireDeletedVersions purges the soft-deleted versions whose retention has ended. Its result is *Expired.
type ExpireDeletedVersions struct{}

func (*LockPut) Kind() Kind               { return KindLockPut }
func (*LockDelete) Kind() Kind            { return KindLockDelete }
func (*VersionPurge) Kind() Kind          { return KindVersionPurge }
func (*ExpireDeletedVersions) Kind() Kind { return KindExpireDeletedVersions }

func (c *LockPut) Check() error             { return c.Lock.Validate() }
func (c *LockDelete) Check() error          { return gallery.CheckExtensionName(c.Name) }
func (c *VersionPurge) Check() error        { return checkVersionRef(c.Ref) }
func (*ExpireDeletedVersions) Check() error { return nil }

func (*LockPut) IgnoresLocks()    {}
func (*LockDelete) IgnoresLocks() {}

// Locks do not block download URLs, which only grant or revoke read access.

func (*DownloadURLCreate) IgnoresLocks() {}
func (*DownloadURLRevoke) IgnoresLocks() {}

func (c *LockPut) Action(Resolver) Action { return Target{gallery.LockType, c.Lock.ID()}.write() }

func (c *LockDelete) Action(Resolver) Action {
	return targetIn(c.Scope, gallery.LockType, c.Name).delete()
}

func (c *VersionPurge) Action(r Resolver) Action { return versionTarget(r, c.Ref).action("purge") }
