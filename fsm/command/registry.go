package command

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
)

// Def describes one kind of command.
type Def struct {
	Kind    Kind
	Name    string // family.verb
	Version uint16 // newest version of the body that this binary writes and reads
	Since   uint32 // cluster version from which it may be proposed (M4); later fields have their own since tags

	sender        sender
	fieldVersions []uint32 // cluster versions that added fields to the body
	body          func() Command
	result        func() any // nil: no value
}

// defs holds the description of every kind of command. Each family of commands declares its kinds at the top of its own file.
var defs = join(
	activityDefs, bandwidthDefs, channelDefs, takeoverDefs, clusterDefs, deploymentDefs, downloadDefs, encryptionSetDefs,
	expireDefs, feedDefs, galleryDefs, hostDefs, mirrorDefs, nodeDefs, principalDefs,
	protectionDefs, regionDefs, replicaDefs, repositoryDefs, roleDefs, rolloutDefs, sharingDefs, snapshotDefs,
	storeDefs, tenancyDefs, tokenDefs, uploadDefs, usageDefs,
)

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
func (k Kind) IsReport() bool { return defs[k].sender&byAnyNode != 0 }

// CurrentVersion is the cluster version that this binary fully supports. A new cluster starts at it.
// Package internal/feature names the gates of each version.
const CurrentVersion = 20

// The floor is the previous release and its cluster version. This binary replays the entries of every version, but serves
// only from FloorVersion on (docs/development/decisions.md), so only apply needs the gates up to it.
const (
	FloorVersion = 19
	FloorRelease = "0.11.0"
)

// sender says on whose behalf a kind is proposed.
type sender uint8

const (
	byUser    sender = 1 << iota // the leader proposes it for a user's request; the body is a UserCommand
	byLeader                     // only the leader's own tasks propose it
	byAnyNode                    // any node may send it as a report; apply must tolerate late and duplicate reports
)

// declare returns the Def of the command with the body type B and the result type R. since is the constant in package
// feature that introduced the command. The fields that existed in that cluster version form version 1 of the body.
func declare[B, R any, P interface {
	*B
	Command
}](name string, since uint32, from sender) Def {
	d := Def{Kind: P(new(B)).Kind(), Name: name, Since: since, sender: from, body: func() Command { return P(new(B)) }}
	d.fieldVersions = slices.DeleteFunc(sinceVersions(reflect.TypeFor[B]()), func(n uint32) bool { return n <= since })
	d.Version = uint16(1 + len(d.fieldVersions))
	if _, none := any(new(R)).(*noValue); !none {
		d.result = func() any { return new(R) }
	}
	return d
}

// noValue is the result type of kinds that return nothing.
type noValue struct{}
