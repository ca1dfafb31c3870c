//go:build full

package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/diskformat"
)

func init() {
	register(
		operation{"upload a snapshot", 2, (*sim).uploadSnapshot},
		operation{"export a version to a managed disk", 2, with(func(s *sim, v version) { s.exportVersion(v) }, version.copyable)},
		operation{"download through a SAS URL", 3, with(func(s *sim, d disk) { d.check(s) })},
		operation{"upload a VHD through a SAS URL", 1, (*sim).uploadPages},
		operation{"delete a disk", 2, with((*sim).deleteDisk)},
	)
}

// disk is a snapshot or a managed disk.
type disk struct {
	content
	exportOf string // id of the version that it was made from, if any
}

func (s *sim) newDisk(t *tenant, kind, region string, data []byte) disk {
	return disk{content: content{owner: t, id: t.group("disks") + compute + "/" + kind + "/" + s.name("d"), data: data, regions: []string{region}}}
}

// check grants a SAS URL, downloads through it, and revokes it.
func (d disk) check(s *sim) {
	var predictable bool
	if d.content, predictable = d.exportState(s); d.lost || !predictable {
		return
	}
	var access struct{ AccessSAS string }
	grant := armInto(&access, http.MethodPost, d.id+"/beginGetAccess", disksAPI, object{"access": "Read", "durationInSeconds": 3600})
	s.eventually(identical, d.owner.user, s.nodeIn(d.regions...), "grant access to "+d.id, func(ctx context.Context, c *session) error {
		if err := grant(ctx, c); err == nil || d.revoked == "" || !strings.Contains(err.Error(), d.revoked) {
			return err
		}
		return nil
	})
	if access.AccessSAS == "" { // refused because of the revocation
		return
	}
	r := reader{by: d.owner.user, what: "use a SAS URL of " + path.Base(d.id), get: fetch(access.AccessSAS + "?format=raw"), anonymous: true}
	s.read(r, d.content, d.regions[0])
	s.must(d.owner.user, "revoke access", arm(http.MethodPost, d.id+"/endGetAccess", disksAPI, nil))
	s.deny(r, d.content, true)
}

func (s *sim) uploadSnapshot() {
	d := s.newDisk(pick(s, s.tenants), "snapshots", pick(s, s.regionNames()), s.newData())
	body := v1.Snapshot{ResourceGroup: "disks", Name: path.Base(d.id), Location: d.regions[0], OSType: "Linux", Generation: "V2",
		Disk: s.upload(d.content, v1.UploadRequest{}, nil)}
	s.must(d.owner.user, "create snapshot "+body.Name, func(ctx context.Context, c *session) error {
		_, err := c.PutSnapshot(ctx, body, client.Precondition{})
		return err
	})
	s.model[d.id] = d
}

func (s *sim) uploadPages() {
	s.awaitCalm() // one node keeps the pages, and ending the upload cannot be repeated blindly
	d := s.newDisk(pick(s, s.tenants), "disks", pick(s, s.regionNames()), s.newData())
	vhd, err := diskformat.NewFixedVHD(bytes.NewReader(d.data), int64(len(d.data)), [16]byte{1}, time.Now())
	s.require(err)
	file, err := io.ReadAll(io.NewSectionReader(vhd, 0, vhd.Size()))
	s.require(err)
	step := func(what string, do call) {
		s.write(request{by: d.owner.user, what: what + " " + path.Base(d.id), region: d.regions[0], do: do})
	}
	step("create", arm(http.MethodPut, d.id, disksAPI, object{"location": d.regions[0],
		"properties": object{"creationData": object{"createOption": "Upload", "uploadSizeBytes": len(file)}}}))
	var access struct{ AccessSAS string }
	step("grant write access to", armInto(&access, http.MethodPost, d.id+"/beginGetAccess", disksAPI,
		object{"access": "Write", "durationInSeconds": 3600}))
	writePages := func(ctx context.Context, c *session) error {
		header := http.Header{"X-Ms-Page-Write": {"update"}, "X-Ms-Range": {fmt.Sprintf("bytes=0-%d", len(file)-1)}}
		_, err := c.send(ctx, http.MethodPut, access.AccessSAS+"?comp=page", header, bytes.NewReader(file))
		return err
	}
	frozen := lock{d.owner, d.owner.group("disks"), "ReadOnly"}
	s.putLock(frozen)
	if err := s.try(d.owner.user, s.nodeIn(d.regions...), writePages); err == nil {
		s.violate(protected, "a SAS URL wrote pages under a ReadOnly lock")
	}
	s.unlock(frozen)
	step("write the pages of", writePages)
	step("end the upload of", func(ctx context.Context, c *session) error {
		started, err := c.ARM(ctx, client.ARMRequest{Method: http.MethodPost, Path: d.id + "/endGetAccess", APIVersion: disksAPI}, nil)
		return errors.Join(err, c.WaitARM(ctx, started))
	})
	s.model[d.id] = d
	d.check(s)
}

// exportOf is the body of a managed disk that is made from a version.
func exportOf(v version) object {
	return object{"location": v.regions[0],
		"properties": object{"creationData": object{"createOption": "FromImage", "galleryImageReference": object{"id": v.id}}}}
}

func (s *sim) exportVersion(v version) disk {
	d := s.newDisk(v.owner, "disks", v.regions[0], v.data)
	d.exportOf = v.id
	began := time.Now()
	s.must(v.owner.user, fmt.Sprintf("export %s to %s", v, path.Base(d.id)), arm(http.MethodPut, d.id, disksAPI, exportOf(v)))
	s.model[d.id] = d
	s.expectEvent(reader{by: v.owner.user, what: "export of " + v.String(), copies: true}, v.content, began)
	return d
}

func (s *sim) deleteDisk(d disk) {
	s.must(d.owner.user, "delete "+path.Base(d.id), arm(http.MethodDelete, d.id, disksAPI, nil))
	delete(s.model, d.id)
}
