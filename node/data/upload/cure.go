package upload

import (
	"context"
	"slices"
	"strings"

	"loggia/api/azure/armid"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/data/stores"
)

// damagedDisks returns the damaged disks of the version that an upload is for. Such an upload brings their data again.
func damagedDisks(v *state.View, target string) []*gallery.Disk {
	id, err := armid.ParseID(target)
	if err != nil {
		return nil // the upload has no target
	}
	ref, err := gallery.ParseVersionRef(id.Subscription(), strings.Join(id.Names(), "/"))
	if err != nil {
		return nil // the target is no version
	}
	if id.Type() == "Microsoft.Compute/galleries/applications/versions" {
		ref.Kind = gallery.ArtifactApplication
	}
	version := v.Version(ref)
	if version == nil {
		return nil
	}
	return v.DamagedDisks(version)
}

// startRepairs queues the repairs that a completed upload can supply. They would otherwise wait for their next retry.
func (u *Uploads) startRepairs(ctx context.Context, target string, root digest.Digest) {
	v := u.o.State.View()
	other := func(d *gallery.Disk) bool { return d.Root != root }
	for _, disk := range slices.DeleteFunc(damagedDisks(v, target), other) {
		for _, r := range v.ReplicasOfDisk(disk.ID) {
			if !r.Damaged() {
				continue
			}
			if err := stores.RequestRepair(ctx, u.o.Reports, r.Repository(), nil); err != nil {
				u.o.Log.Info("could not queue a repair; it starts with its next retry", "replica", r.Key, "error", err)
			}
		}
	}
}
