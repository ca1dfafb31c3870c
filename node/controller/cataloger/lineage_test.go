package cataloger

import (
	"slices"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	ct "loggia/node/controller/controllertest"
)

func TestRecoveryRecordsItsLineageAndForgetsDismissals(t *testing.T) {
	c := ct.NewCluster(t, time.Now, 1, command.CurrentVersion)
	c.Do(&command.EvidenceDismiss{Stores: []gallery.StoreID{ct.Store(2), ct.Store(9), ct.Store(2)}})
	if got := c.View().Cluster().Dismissed; !slices.Equal(got, []gallery.StoreID{ct.Store(2)}) {
		t.Errorf("dismissed: %v", got)
	}

	for generation := uint64(2); generation < 100; generation++ {
		c.Do(&command.ClusterSetGeneration{Generation: generation, From: 10 * generation})
	}
	row := c.View().Cluster()
	newest := row.Lineage[len(row.Lineage)-1]
	if len(row.Dismissed) > 0 || len(row.Lineage) != gallery.MaxLineage || newest != (gallery.Ancestor{Generation: 98, Index: 990}) {
		t.Errorf("dismissed: %v; lineage: %v", row.Dismissed, row.Lineage)
	}
}

func TestOnlyANewVersionStartsOutRevoked(t *testing.T) {
	c := ct.NewCluster(t, time.Now, 1, command.CurrentVersion)
	c.AddDisk(1)
	c.AddDisk(2)
	c.Do(&command.VersionPut{Version: ct.Version(1, "a"), Revoked: "leak"})
	c.Do(&command.VersionPut{Version: ct.Version(2, "a")})
	c.Do(&command.VersionPut{Version: ct.Version(2, "a"), Revoked: "leak"})
	created, updated := c.View().Revocation(ct.Version(1).Ref), c.View().Revocation(ct.Version(2).Ref)
	if created == nil || created.Reason != "leak" || updated != nil {
		t.Errorf("the new version has the revocation %+v, and the existing one %+v", created, updated)
	}
}
