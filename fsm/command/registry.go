package command

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
)

// Def describes a kind.
type Def struct {
	Kind    Kind
	Name    string // family.verb
	Version uint16 // newest version of the body that this binary writes and reads
	Since   uint32 // cluster version from which it may be proposed (M4); later fields have their own since tags

	report        bool     // see Kind.IsReport
	fieldVersions []uint32 // cluster versions that added fields to the body
	body          func() Command
	result        func() any // nil: no value
}

// defs holds every kind. It never changes after initialization.
var defs = join(clusterDefs(), clusterKeyDefs(), regionDefs(), storeDefs(), nodeDefs(), tokenDefs(), galleryDefs(), usageDefs(),
	imageDefs(), versionDefs(), uploadDefs(), replicaDefs(), repositoryDefs(), expireDefs(), downloadURLDefs(), encryptionSetDefs(),
	deploymentDefs(), adoptionDefs(), nodeHealthDefs(),
	expiryHoldDefs(), downloadHoldDefs(), channelDefs(), downloadDefs(),
	feedDefs(), hostDefs(),
	mirrorDefs(), signatureDefs(), federationDefs(), bootHintDefs(),
	protectionDefs(), activityDefs(),
	tenancyDefs(), principalDefs(), roleDefs(), issuerDefs(), operationDefs(), snapshotDefs(), importDisksDefs(), bandwidthDefs(), distanceDefs(),
	sharingDefs())

func join(families ...[]Def) map[Kind]Def {
	all := make(map[Kind]Def)
	for _, f := range families {
		for _, d := range f {
			if _, twice := all[d.Kind]; twice {
				panic("two command kinds share a number: " + d.Name)
			}
			all[d.Kind] = d
		}
	}
	return all
}

// Defs lists every kind ever released, by number.
func Defs() []Def {
	return slices.SortedFunc(maps.Values(defs), func(a, b Def) int { return cmp.Compare(a.Kind, b.Kind) })
}

// Lookup returns the description of a kind.
func Lookup(k Kind) (Def, bool) {
	d, ok := defs[k]
	return d, ok
}

// String returns the kind's name.
func (k Kind) String() string {
	if d, ok := defs[k]; ok {
		return d.Name
	}
	return "unknown"
}

// IsReport reports whether any node may send this kind to the leader on its own behalf. Only the leader proposes the
// other kinds.
func (k Kind) IsReport() bool { return defs[k].report }

// Allowed reports whether every member of a cluster of this version understands kind k. A kind that is not allowed must
// not be proposed. Needs also considers the fields that a command uses.
func Allowed(k Kind, clusterVersion uint32) bool {
	d, ok := defs[k]
	return ok && d.Since <= clusterVersion
}

// CurrentVersion is the cluster version that this binary fully supports. A new cluster starts at it.
// Each version added the following; package internal/feature names the gates.
//
//	1  the kinds 10 to 122
//	2  tenancy, groups, identity, roles, operations, snapshots, applications and imports
//	3  limits, pauses and priorities of transfers; repository leases for garbage collection
//	4  link costs between regions; scrubs
//	5  repairs that keep the last complete replica
//	6  staleness limits of galleries; purging garbage collection; progress of paused replicas
//	7  writers reload the index of a repository in which damage was found
//	8  removed nodes cannot rejoin; the hash covers only the kind of a stored error
//	9  stores are reindexed after a recovery
//	10 the kinds from 230 on, and the fields and apply rules that are gated on 10
//	11 the kinds from 400 on, and the fields and apply rules that are gated on 11; the hash omits message text
//	12 the kinds from 600 on, and the fields and apply rules that are gated on 12
//	13 the kinds from 700 on, and the fields and apply rules that are gated on 13
const CurrentVersion = 13

// def describes a kind with a body of type B and a result of type R; noValue stands for none.
func def[B any, P interface {
	*B
	Command
}, R any](k Kind, name string) Def {
	d := Def{Kind: k, Name: name, Version: 1, Since: 1, body: func() Command { return P(new(B)) }}
	d.fieldVersions = sinceVersions(reflect.TypeFor[B]())
	d.Version += uint16(len(d.fieldVersions))
	if _, none := any(new(R)).(*noValue); !none {
		d.result = func() any { return new(R) }
	}
	return d
}

// report is def for a kind that any node may send to the leader. Apply must tolerate that it arrives late or twice.
func report[B any, P interface {
	*B
	Command
}, R any](k Kind, name string) Def {
	d := def[B, P, R](k, name)
	d.report = true
	return d
}

// from sets the cluster version that introduced some kinds. Fields that existed by then belong to version 1 of their
// bodies.
func from(version uint32, defs ...Def) []Def {
	for i := range defs {
		d := &defs[i]
		d.Since = version
		d.fieldVersions = slices.DeleteFunc(d.fieldVersions, func(n uint32) bool { return n <= version })
		d.Version = uint16(1 + len(d.fieldVersions))
	}
	return defs
}

type noValue struct{}
