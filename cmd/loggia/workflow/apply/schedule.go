package apply

import (
	"cmp"
	"slices"
)

// phase orders the writes of a plan, so that a run may stop after any of them: what both the old and the new state
// protect stays protected, and nobody gets a right that neither state gives. Protections are added and rights are
// revoked first, and the opposite comes last. A change that does both takes several steps.
//
// A lock that blocks a step is the exception. An old one is lifted before that step, and a new one is set after it.
type phase int

const (
	phaseLock      phase = iota // the locks that block no step
	phaseRelax                  // ReadOnly locks that block a step become CanNotDelete
	phaseRestrict               // principals are disabled and leave groups, policies delete less, soft delete starts
	phaseUnlock                 // the locks that block a deletion
	phaseRevoke                 // deletions that end access, or that a new lock would block
	phaseDefine                 // resource groups, encryption sets, principals, galleries and definitions
	phaseProtect                // the locks that had to wait for a deletion or for their scope
	phaseConfigure              // sharing, roles, and changed credentials
	phasePin                    // channels move to the versions that others release
	phaseMove                   // the other channels
	phaseGrant                  // assignments, groups, credentials, mirrors and feeds; soft delete ends
	phaseExpire                 // policies get their final rules
	phaseDelete                 // channels and definitions
	phaseFreeze                 // the ReadOnly locks that would have blocked a step
	phaseRelease                // the remaining locks are relaxed or deleted
)

// step is one write of a Change.
type step struct {
	phase     phase
	write, of *Change
	last      bool
}

// compareSteps sorts steps into batches, whose writes may run at the same time.
func compareSteps(a, b step) int {
	rank := func(c *Change) kind {
		if c.Action == Delete {
			return -c.kind
		}
		return c.kind
	}
	return cmp.Or(cmp.Compare(a.phase, b.phase), cmp.Compare(rank(a.write), rank(b.write)), cmp.Compare(a.of.sources, b.of.sources))
}

// stage is a state that a resource reaches in a phase. Without settings, the resource does not exist.
type stage struct {
	phase    phase
	settings settings
}

// through returns the steps that take a change through stages. It skips those that write nothing.
func (c *Change) through(stages ...stage) (steps []step) {
	from := c.old
	for _, to := range stages {
		write := &Change{Action: Delete, resource: c.resource, old: from}
		if to.settings != nil {
			write.settings, write.Fields = to.settings, compare(cmp.Or(from, blank(to.settings)), to.settings)
			write.Action = Update
			if from == nil {
				write.Action = Create
			} else if len(write.Fields) == 0 && !c.rewrite {
				continue
			}
		}
		steps = append(steps, step{phase: to.phase, write: write, of: c})
		from = to.settings
	}
	steps[len(steps)-1].last = true
	return steps
}

// scheduler holds what the phase of one change depends on in the others.
type scheduler struct {
	*session
	locks        lockTable
	changesRoles bool
	releasedBy   map[address][]*Change // the channels that give up a rollback target, by release
	grantsByName map[address]bool      // scopes and roles of assignments whose principal only the cluster can resolve
	suspended    map[address]bool      // retention policies
}

// schedule returns the steps of the changes in their order. It refuses the changes that a lock blocks.
func (s *session) schedule(changes []*Change) (steps []step) {
	sc := scheduler{
		session:      s,
		locks:        s.planLocks(changes),
		releasedBy:   map[address][]*Change{},
		grantsByName: map[address]bool{},
		suspended:    map[address]bool{},
	}
	for _, c := range changes {
		sc.changesRoles = sc.changesRoles || c.kind == kindRole && c.Action == Update
		if c.kind == kindAssignment && c.Action == Create && !s.principals.listed && s.principals.id(c.principal) == "" {
			sc.grantsByName[grant(c.address, "")] = true
		}
		for _, version := range c.rollbackTargets {
			key := release(c.scope, version)
			sc.releasedBy[key] = append(sc.releasedBy[key], c)
		}
	}
	sc.suspendPolicies(changes)
	for _, c := range changes {
		if c.Action != "" && c.problem == nil {
			steps = append(steps, c.through(sc.stages(c)...)...)
		}
	}
	slices.SortStableFunc(steps, compareSteps)
	return steps
}

func (sc *scheduler) stages(c *Change) []stage {
	at := func(p phase) []stage { return []stage{{p, c.settings}} }
	switch {
	case c.kind == kindLock:
		return sc.locks.of(sc.id(c.scope), c.name).stages(c)
	case c.Action == Delete:
		return []stage{{sc.deletionPhase(c), nil}}
	}

	switch want := c.settings.(type) {
	case *PrincipalSettings:
		if c.Action == Update && want.disabled() {
			return at(phaseRestrict)
		} else if c.Action == Update {
			return at(phaseGrant)
		}
	case *Membership:
		staying := without(want.Groups, without(want.Groups, c.old.(*Membership).Groups))
		return []stage{{phaseRestrict, &Membership{Groups: staying}}, {phaseGrant, want}}
	case *FederatedCredential:
		switch {
		case c.Action == Create:
			return at(phaseGrant)
		case sc.changesRoles && (c.changes("issuer") || c.changes("subject")): // neither identity may get the other's rights
			return []stage{{phaseRevoke, nil}, {phaseGrant, want}}
		}
		return at(phaseConfigure)
	case *GallerySettings:
		if old, exists := c.old.(*GallerySettings); exists && want.restorableDays() < old.restorableDays() {
			return at(phaseGrant)
		} else if exists {
			return at(phaseRestrict)
		}
	case *Sharing, *Role:
		return at(phaseConfigure)
	case *Channel:
		if sc.pins(c) {
			return at(phasePin)
		}
		return at(phaseMove)
	case *Retention:
		meanwhile := want.mildest(c.old.(*Retention))
		if sc.suspended[c.key()] {
			meanwhile = &Retention{}
		}
		meanwhile.KeepReleased = want.longestPeriods(sc.session, c)
		return []stage{{phaseRestrict, meanwhile}, {phaseExpire, want}}
	case *Feed:
		switch _, after := sc.locks.blocking(sc.id(c.scope), true); {
		case c.Action == Replace && len(after) > 0:
			return []stage{{phaseRevoke, nil}, {phaseGrant, want}}
		case c.Action == Replace: // before a mirror adds versions that only the old feed would serve
			return at(phaseConfigure)
		}
		return at(phaseGrant)
	case *assignment, *Mirror:
		return at(phaseGrant)
	}
	return at(phaseDefine)
}

func (sc *scheduler) deletionPhase(c *Change) phase {
	_, after := sc.locks.blocking(sc.id(c.scope), true)
	switch {
	case len(after) > 0:
	case c.kind == kindChannel || c.kind == kindImage || c.kind == kindApplication:
		return phaseDelete
	case c.kind == kindAssignment && sc.grantsByName[grant(c.address, "")]: // the file may have it under another name
		return phaseDelete
	}
	return phaseRevoke
}

// pins reports whether a channel moves to a version that another channel of the plan gives up.
func (sc *scheduler) pins(c *Change) bool {
	return c.changes("version") && slices.ContainsFunc(sc.releasedBy[release(c.scope, c.settings.(*Channel).Version)],
		func(other *Change) bool { return other != c })
}

// suspendPolicies turns a policy off for the run if no order lets one protection of a version start before another ends.
func (sc *scheduler) suspendPolicies(changes []*Change) {
	pinned := map[address]bool{}
	for _, c := range changes {
		if c.kind == kindChannel && sc.pins(c) {
			pinned[release(c.scope, c.settings.(*Channel).Version)] = true
		}
	}
	for _, c := range changes {
		if c.kind != kindChannel || c.Action == "" {
			continue
		}
		locks, _ := sc.locks.blocking(sc.id(c.scope), true)
		afterUnlock := c.changes("version") && slices.ContainsFunc(locks, (*plannedLock).deletedEarly)
		beforeLock := c.Action == Delete && sc.deletionPhase(c) == phaseRevoke
		inChain := sc.pins(c) && slices.ContainsFunc(c.rollbackTargets, func(version string) bool {
			return version != c.settings.(*Channel).Version && pinned[release(c.scope, version)]
		})
		if afterUnlock || beforeLock || inChain {
			sc.suspended[address{kind: kindRetention, scope: c.scope}.key()] = true
		}
	}
	for _, c := range changes {
		if sc.suspended[c.key()] && c.problem == nil && !isDefault(c.old) && !isDefault(c.settings) {
			c.Action = Update
			c.warnf("the policy is off while channels and locks change, and stays off until a run succeeds")
		}
	}
}
