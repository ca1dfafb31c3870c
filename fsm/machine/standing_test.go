package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// encryptedPair has version 1 in regions a and b, under one encryption set.
type encryptedPair struct {
	*harness
	a, b gallery.ReplicaKey
	set  gallery.EncryptionSet
}

const wrappedKey = "file:1:AA"

func newEncryptedPair(t *testing.T, clusterVersion uint32) encryptedPair {
	r := encryptedPair{harness: newHarness(t), a: key(disk(1), "a", 1), b: key(disk(1), "b", 1)}
	r.bootstrapAt(clusterVersion, "a", "b")
	r.set = gallery.EncryptionSet{Location: "a", KeyURL: "https://v/keys/k", Domain: gallery.EncryptedDomain(tenant, id[string](9, 1)),
		Ref: gallery.EncryptionSetRef{GroupRef: gallery.GroupRef{Subscription: sub, Group: gallery.DefaultGroup}, Name: "s"}}
	r.do(&command.EncryptionSetPut{Set: r.set})
	wrapped := gallery.WrappedKey{Revision: r.index, KeyName: "k", Ciphertext: wrappedKey}
	g := r.do(&command.UploadOpen{ID: upload(1), Domain: r.set.Domain, Region: "a", Store: store(1), Node: node(1),
		Content: gallery.ContentDisk, Size: 1 << 20, Lease: lease, Life: life}).Value.(*command.UploadGranted)
	r.do(&command.UploadComplete{ID: upload(1), Epoch: g.Upload.Claim.Epoch, Disk: disk(1), Root: root(1), Table: root(1), Stored: 1})
	r.target("a", "b")
	for i, region := range []gallery.RegionName{"a", "b"} {
		r.do(&command.DataKeyReport{Domain: r.set.Domain, Region: region, Node: node(i + 1), Fingerprint: root(1), Wrapped: wrapped})
	}
	r.replicate(1, r.b, 2)
	return r
}

func (r encryptedPair) target(regions ...gallery.RegionName) {
	r.t.Helper()
	v := version(1, disk(1), "a", regions...)
	for _, region := range regions {
		v.Encryption = append(v.Encryption, gallery.DiskEncryption{Region: region, LUN: gallery.LUNOS, Set: r.set.Ref})
	}
	r.do(&command.VersionPut{Version: v, AllowRemoval: true})
}

// reportKeyOfA reports that region a cannot unwrap its key, or with an empty fault that it can.
func (r encryptedPair) reportKeyOfA(fault string) {
	r.do(&command.DataKeyReport{Domain: r.set.Domain, Region: "a", Node: node(1), Previous: wrappedKey, Error: fault, Unreadable: true})
}

func TestGuardsAgreeWithTheStanding(t *testing.T) {
	damage := func(r encryptedPair) { r.do(&command.ReplicaDamaged{Replica: r.a, Store: store(1)}) }
	outage := func(r encryptedPair) { r.do(&command.StoreSetState{ID: store(1), State: gallery.StoreUnavailable}) }
	for name, c := range map[string]struct {
		fault func(encryptedPair)
		want  state.Standing
	}{
		"no fault":            {func(encryptedPair) {}, state.Good},
		"a full store":        {func(r encryptedPair) { r.do(&command.StoreSetState{ID: store(1), State: gallery.StoreFull}) }, state.Good},
		"an outage":           {outage, state.Unreachable},
		"damage":              {damage, state.Damaged},
		"damage in an outage": {func(r encryptedPair) { damage(r); outage(r) }, state.Damaged},
		"a lost key":          {func(r encryptedPair) { r.reportKeyOfA("the key file is missing") }, state.Keyless},
	} {
		t.Run(name, func(t *testing.T) {
			r := newEncryptedPair(t, command.CurrentVersion)
			c.fault(r)
			v := r.m.View()
			if got := v.Standing(v.Replica(r.a)); got != c.want {
				t.Fatalf("the standing is %b, want %b", got, c.want)
			}
			good := c.want == state.Good
			if reason, _ := v.ReplicaFault(v.Replica(r.a)); (reason == "") != good {
				t.Errorf("the status shows the fault %q", reason)
			}
			if v.CompleteOutside(v.Version(versionRef(1)), "b") != good {
				t.Errorf("a drain of region b does not agree that the replica is good: %v", good)
			}
			if remove := (&command.StoreRemove{ID: store(2), Lost: true, KeepLastCopies: true}); good {
				r.do(remove)
			} else {
				r.refuse(gallery.ErrInUse, remove)
			}
		})
	}
}

func TestReplicaRetiresOnlyWhenItsSuccessorHasItsKey(t *testing.T) {
	r := newEncryptedPair(t, command.CurrentVersion)
	r.reportKeyOfA("the key file is missing")
	r.target("a")
	r.wantState(r.b, gallery.ReplicaRetiring)
	r.reportKeyOfA("")
	r.wantState(r.b, "")
}

func TestOlderLogsIgnoreALostKey(t *testing.T) {
	r := newEncryptedPair(t, feature.KeylessReplicas-1)
	r.reportKeyOfA("the key file is missing")
	r.do(&command.StoreRemove{ID: store(2), Lost: true, KeepLastCopies: true})
}
