// Package uploads applies the commands of uploads, and checks the imports of versions and snapshots.
package uploads

import (
	"fmt"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/admission"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/encryption"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(uploadOpen),
	apply.Handle(uploadReopen),
	apply.Handle(uploadRenew),
	apply.Handle(uploadAbandon),
	apply.Handle(uploadComplete),
	apply.Handle(expireUploads),
	apply.Handle(uploadReserve),
}

func uploadOpen(e *apply.Entry, c *command.UploadOpen) (*command.UploadGranted, error) {
	if err := admission.CheckRegionAccess(e.View, e.SubscriptionOfUpload(c.Target), c.Region); err != nil {
		return nil, err
	}

	name := string(c.ID)
	if u := e.Upload(c.ID); u != nil {
		if u.Domain != c.Domain || u.Region != c.Region || u.Size != c.Size || u.Kind != c.Content {
			return nil, apply.Fail(gallery.ErrConflict, name, "another upload has this id")
		}
		if u.State == gallery.UploadOpen && e.Knows(feature.UploadAdmission) { // a lock or quota may have been added since it was opened
			if err := admission.CheckUploadTarget(e.View, u.Target, c); err != nil {
				return nil, err
			}
		}
		return uploadGrant(e.View, u), nil
	}

	if err := apply.CheckNodeInRegion(e.View, c.Node, c.Region); err != nil {
		return nil, err
	}
	if err := admission.CheckUpload(e.View, c); err != nil {
		return nil, err
	}

	s, err := writableStore(e.View, c.ID, c.Store, c.Region)
	if err != nil {
		return nil, err
	}
	if err := encryption.AssignUploadKey(e.Tx, c.Domain, c.Region); err != nil {
		return nil, err
	}

	row := &gallery.Upload{
		ID:        c.ID,
		Domain:    c.Domain,
		Region:    c.Region,
		Store:     c.Store,
		Slot:      gallery.FirstSlot(s.Class),
		Kind:      c.Content,
		Size:      c.Size,
		State:     gallery.UploadOpen,
		Principal: e.Principal,
		Created:   e.Now(),
		Expires:   e.Now().Add(c.Life),
		Target:    c.Target,
		Claim:     gallery.Claim{Epoch: e.Index(), Node: c.Node, Deadline: e.Now().Add(c.Lease)},
	}
	if c.Principal != "" {
		row.Principal = c.Principal
	}
	state.Put(e.Tx, row)
	replicas.RecordLease(e.Tx, row.Repository(), false)
	return uploadGrant(e.View, row), nil
}

// writableStore returns a store if it can take an upload in the region.
func writableStore(view *state.View, upload gallery.UploadID, id gallery.StoreID, region gallery.RegionName) (*gallery.Store, error) {
	name := string(upload)
	s := view.Store(id)
	switch {
	case s == nil || s.Region != region:
		return nil, apply.Invalid(name, "store", "no store %s in region %q", id, region)
	case s.State != gallery.StoreOK:
		condition, reason := s.Describe()
		return nil, apply.Fail(gallery.ErrUnavailable, name, "store %s is %s: %s", s.Name, condition, reason)
	case s.Draining:
		return nil, apply.Fail(gallery.ErrUnavailable, name, "store %s is draining", s.Name)
	}
	return s, nil
}

func uploadGrant(view *state.View, u *gallery.Upload) *command.UploadGranted {
	return &command.UploadGranted{Upload: *u, RepositoryEpoch: view.Repository(u.Repository()).Epoch}
}

func uploadReopen(e *apply.Entry, c *command.UploadReopen) (*command.UploadGranted, error) {
	u := e.Upload(c.ID)
	if u == nil {
		return nil, apply.NotFound("upload", c.ID)
	}
	switch u.State {
	case gallery.UploadCompleted:
		return uploadGrant(e.View, u), nil
	case gallery.UploadAbandoned:
		return nil, apply.Fail(gallery.ErrConflict, string(c.ID), "the upload was abandoned")
	}
	if err := apply.CheckNodeInRegion(e.View, c.Node, u.Region); err != nil {
		return nil, err
	}
	row := *u
	row.Claim = gallery.Claim{
		Epoch:        e.Index(),
		Node:         c.Node,
		Deadline:     e.Now().Add(c.Lease),
		Predecessors: replicas.AppendEpoch(u.Claim.Predecessors, u.Claim.Epoch),
	}
	if c.Store != "" && c.Store != u.Store {
		s, err := writableStore(e.View, c.ID, c.Store, u.Region)
		if err != nil {
			return nil, err
		}
		replicas.AbandonUpload(e.Tx, u) // in its old store; the row is replaced below
		row.Store = s.ID
		row.Slot = gallery.FirstSlot(s.Class)
		row.Claim.Predecessors = nil
	}
	state.Put(e.Tx, &row)
	replicas.RecordLease(e.Tx, row.Repository(), false)
	return uploadGrant(e.View, &row), nil
}

// claimedUpload returns an open upload if its current lease has the given epoch (D5).
func claimedUpload(view *state.View, id gallery.UploadID, epoch uint64) (*gallery.Upload, error) {
	u := view.Upload(id)
	if u == nil {
		return nil, apply.NotFound("upload", id)
	}
	if u.Claim.Epoch != epoch {
		return nil, apply.Fail(gallery.ErrStaleClaim, string(id), "claim %d is stale", epoch)
	}
	if u.State != gallery.UploadOpen {
		return nil, apply.Fail(gallery.ErrConflict, string(id), "the upload is %s", u.State)
	}
	return u, nil
}

func uploadRenew(e *apply.Entry, c *command.UploadRenew) (*gallery.Upload, error) {
	u, err := claimedUpload(e.View, c.ID, c.Epoch)
	if err != nil {
		return nil, err
	}
	row := *u
	row.Claim.Deadline = e.Now().Add(c.Lease)
	if c.Life > 0 {
		row.Expires = e.Now().Add(c.Life)
	}
	state.Put(e.Tx, &row)
	return &row, nil
}

func uploadAbandon(e *apply.Entry, c *command.UploadAbandon) (*apply.None, error) {
	u := e.Upload(c.ID)
	if u == nil {
		return nil, apply.NotFound("upload", c.ID)
	}
	if u.State == gallery.UploadAbandoned {
		return nil, nil
	}
	if u.State == gallery.UploadCompleted && e.Knows(feature.UploadAdmission) && !e.Referred(u.Disk) {
		discardUpload(e.Tx, u)
		return nil, nil
	}
	epoch := c.Epoch
	if epoch == 0 {
		epoch = u.Claim.Epoch
	}
	u, err := claimedUpload(e.View, c.ID, epoch)
	if err != nil {
		return nil, err
	}
	replicas.AbandonUpload(e.Tx, u)
	return nil, nil
}

// discardUpload ends an upload that is open, or whose disk nothing uses, and frees its data.
func discardUpload(tx *state.Tx, u *gallery.Upload) {
	if u.State == gallery.UploadOpen {
		replicas.AbandonUpload(tx, u)
		return
	}
	row := *u
	row.State = gallery.UploadAbandoned
	row.Disk = ""
	state.Put(tx, &row)
	replicas.ReleaseDisk(tx, u.Disk)
}

func uploadComplete(e *apply.Entry, c *command.UploadComplete) (*gallery.Upload, error) {
	if u := e.Upload(c.ID); u != nil && u.State == gallery.UploadCompleted && u.Disk == c.Disk {
		return u, nil
	}

	u, err := claimedUpload(e.View, c.ID, c.Epoch)
	if err != nil {
		return nil, err
	}
	name := string(c.ID)
	switch {
	case c.Size != 0 && c.Size != u.Size:
		return nil, apply.Fail(gallery.ErrVerification, name, "it has %d bytes, opened with %d", c.Size, u.Size)
	case c.Data > u.Size:
		return nil, apply.Invalid(name, "data", "at most the disk's size")
	case e.Disk(c.Disk) != nil:
		return nil, apply.Fail(gallery.ErrConflict, name, "disk %s exists already", c.Disk)
	}

	if err := replicas.ChangeSegments(e.Tx, u.Repository(), c.RepositoryEpoch, c.Add, c.Remove); err != nil {
		return nil, apply.WithResource(err, name)
	}
	if c.MoreSegments {
		return u, nil
	}

	row := *u
	row.State = gallery.UploadCompleted
	row.Disk = c.Disk
	state.Put(e.Tx, &row)
	state.Put(e.Tx, &gallery.Disk{
		ID:           c.Disk,
		Domain:       u.Domain,
		Root:         c.Root,
		Table:        c.Table,
		Size:         u.Size,
		Data:         c.Data,
		Stored:       c.Stored,
		Used:         c.Used,
		Kind:         u.Kind,
		FlatSHA256:   c.FlatSHA256,
		Origin:       u.Region,
		Deduplicated: c.Deduplicated,
		Unverified:   c.Unverified,
		Created:      e.Now(),
	})
	state.Put(e.Tx, &gallery.Replica{
		Key:      gallery.ReplicaKey{Disk: c.Disk, Region: u.Region, Slot: u.Slot},
		Domain:   u.Domain,
		Store:    u.Store,
		State:    gallery.ReplicaCompleted,
		Progress: gallery.Progress{Total: c.Stored, Sent: c.Stored},
		Started:  u.Created,
		Finished: e.Now(),
		Table:    c.Table,
		Stored:   c.Stored,
		Wanted:   e.Now(),
	})

	replicas.PlaceReplicas(e.Tx, c.Disk) // the store may have started draining during the upload
	if e.Knows(feature.RevivingUploads) {
		reviveTarget(e.Tx, &row)
	}
	return &row, nil
}

// reviveTarget uses a completed upload to repair its target version. It repairs each disk of that version that has no
// complete replica and has the same content as the upload.
func reviveTarget(tx *state.Tx, u *gallery.Upload) {
	version := admission.ExistingTarget(tx.View, u.Target)
	if version == nil {
		return
	}
	uploaded := tx.Disk(u.Disk)
	replica := tx.Replica(gallery.ReplicaKey{Disk: u.Disk, Region: u.Region, Slot: u.Slot})
	for _, lost := range tx.LostDisks(version) {
		if lost.Domain == uploaded.Domain && lost.Root == uploaded.Root && lost.Size == uploaded.Size {
			replicas.ReviveDisk(tx, lost.ID, replica)
		}
	}
}

func expireUploads(e *apply.Entry, _ *command.ExpireUploads) (*command.Expired, error) {
	if apply.ExpiryHeld(e.View) {
		return &command.Expired{}, nil
	}
	due := e.UploadsBefore(e.Now(), command.MaxExpired+1)
	out := &command.Expired{More: len(due) > command.MaxExpired}
	for _, u := range due[:min(len(due), command.MaxExpired)] {
		switch u.State {
		case gallery.UploadOpen:
			replicas.AbandonUpload(e.Tx, u)
		case gallery.UploadCompleted:
			if !e.Referred(u.Disk) {
				replicas.ReleaseDisk(e.Tx, u.Disk)
			}
		}
		state.Delete(e.Tx, u)
		out.Count++
	}
	return out, nil
}

func uploadReserve(e *apply.Entry, c *command.UploadReserve) (*gallery.Upload, error) {
	u, err := claimedUpload(e.View, c.ID, c.Epoch)
	if err != nil {
		return nil, err
	}
	sub := e.SubscriptionOfUpload(u.Target)
	before := e.StoredBytes(sub)[u.Region]
	wanted := *u
	wanted.Reserved = max(u.Reserved, c.Need, c.Want)
	state.Put(e.Tx, &wanted)
	granted := wanted
	after := e.StoredBytes(sub)[u.Region]
	if limit := admission.StorageLimit(e.View, sub, u.Region); limit >= 0 {
		granted.Reserved -= max(after-max(limit, before), 0) // an existing reservation is never reduced
	}
	if granted.Reserved < c.Need {
		return nil, admission.StorageExceeded(e.View, sub, u.Region,
			fmt.Sprintf("would store at least %d", after-wanted.Reserved+c.Need), u.ID)
	}
	state.Put(e.Tx, &granted)
	return &granted, nil
}
