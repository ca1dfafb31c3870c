package azure

import (
	"context"
	"iter"
	"net/http"
	"strings"
	"time"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
)

type snapshotService interface {
	SnapshotsAfter(context.Context, gallery.SnapshotRef) iter.Seq[resource.Snapshot]
	Snapshot(context.Context, gallery.SnapshotRef) (resource.Snapshot, error)
	UpdateSnapshot(context.Context, gallery.SnapshotRef, resource.Write, resource.Change[gallery.Snapshot]) (resource.Snapshot, error)
	DeleteSnapshot(context.Context, gallery.SnapshotRef, resource.Write) error
	GrantAccess(ctx context.Context, ref gallery.SnapshotRef, life time.Duration, w resource.Write) (path string, err error)
	GrantWriteAccess(ctx context.Context, ref gallery.SnapshotRef, life time.Duration, w resource.Write) (path string, err error)
	RevokeAccess(context.Context, gallery.SnapshotRef, resource.Write) error
}

func (r *request) snapshotRef(of gallery.SnapshotKind) gallery.SnapshotRef {
	return gallery.SnapshotRef{GroupRef: r.group(), Name: gallery.SnapshotName(r.vars["name"]), Kind: of}
}

// snapshots is the kind of snapshots. Clients refuse the status 201 for them.
func (h *handler) snapshots() kind {
	return h.snapshotKind(gallery.PlainSnapshot, schema.Snapshot, showSnapshot, h.applySnapshot)
}

// snapshotKind describes a resource type that is stored as a snapshot row.
func (h *handler) snapshotKind(of gallery.SnapshotKind, fields schema.Kind, show func(resource.Snapshot) shown,
	apply func(*request, *gallery.Snapshot, schema.Tree) error) kind {
	showRow := func(s gallery.Snapshot) shown {
		return show(resource.Snapshot{Snapshot: s, Content: gallery.Disk{Size: s.Size}})
	}
	return kind{
		typ:     of.Type(),
		path:    groupPath + "/providers/" + of.Type() + "/{name}",
		schema:  fields,
		created: http.StatusOK,
		parent:  h.inGroup,
		list: func(r *request) (answer, error) {
			return h.listSnapshots(r, of, func(s resource.Snapshot) (any, error) { return r.render(fields, show(s)), nil })
		},
		load: func(r *request) (shown, error) {
			s, err := h.o.Services.Snapshots.Snapshot(r.Context(), r.snapshotRef(of))
			if err != nil {
				return shown{}, err
			}
			return show(s), nil
		},
		update: func(r *request, w resource.Write, e edit) (shown, error) {
			change := translate(e, showRow, func(s *gallery.Snapshot, tree schema.Tree) error { return apply(r, s, tree) })
			s, err := h.o.Services.Snapshots.UpdateSnapshot(r.Context(), r.snapshotRef(of), w, change)
			return show(s), err
		},
		remove: func(r *request, w resource.Write) error {
			return h.o.Services.Snapshots.DeleteSnapshot(r.Context(), r.snapshotRef(of), w)
		},
	}
}

func (h *handler) applySnapshot(r *request, s *gallery.Snapshot, tree schema.Tree) error {
	if _, err := gallery.ParseSnapshotName(string(s.Ref.Name)); err != nil {
		return invalidName(err)
	}
	if err := refuseDiskProtection(tree); err != nil {
		return err
	}
	if sku := text(tree, "sku.name"); sku != s.SKU && zoneRedundant(sku) {
		return unsupported("sku.name", "a snapshot has one replica, and only image versions can be zone-redundant")
	}
	p := members(tree, "properties")
	s.Location = locationOf(tree)
	s.Tags = tags(tree)
	s.Wire = keepStated(s, tree)
	s.SKU = text(tree, "sku.name")
	s.OSType = text(p, "osType")
	s.HyperVGeneration = text(p, "hyperVGeneration")
	s.Incremental = flag(p, "incremental")
	if s.ETag == 0 {
		if err := h.snapshotSource(r, p, s); err != nil {
			return err
		}
	}
	return applyDiskSize(s, gallery.LUNOS, s.Size, p, "properties")
}

const creationPath = "properties.creationData"

// snapshotSource fills a new snapshot from its creationData.
func (h *handler) snapshotSource(r *request, p schema.Tree, s *gallery.Snapshot) error {
	option := text(p, "creationData.createOption")
	uri := text(p, "creationData.sourceUri")
	id := text(p, "creationData.sourceResourceId")
	switch option {
	case "Import":
		if err := checkURI(uri, creationPath+".sourceUri"); err != nil {
			return err
		}
		if err := h.account(r, text(p, "creationData.storageAccountId"), creationPath+".storageAccountId"); err != nil {
			return err
		}
		s.Import = &gallery.Import{URI: uri, Account: text(p, "creationData.storageAccountId")}
		return nil
	case "Copy", "CopyStart":
		at := creationPath + ".sourceResourceId"
		if id == "" && uri != "" { // as Terraform's source_uri sends it
			id = uri
			at = creationPath + ".sourceUri"
		}
		return h.copyDisk(r, s, id, gallery.LUNOS, at)
	case "Upload":
		return fault.At(fault.InvalidParameter, creationPath+".createOption", "Use 'loggia upload' to create a snapshot from a local file.")
	}
	return fault.At(fault.InvalidParameter, creationPath+".createOption",
		"The create option must be Import (with sourceUri), Copy or CopyStart (with sourceResourceId).")
}

func showSnapshot(s resource.Snapshot) shown {
	t := envelope{id: s.Scope(), name: string(s.Ref.Name), kind: s.Ref.Kind.Type(), location: s.Location, tags: s.Tags}.on(kept(s.Wire))
	delete(t, "systemData")
	hideDiskProtection(t)
	p := made(t, "properties")
	if members(p, "creationData")["createOption"] == nil {
		always(p, "creationData.createOption", "Upload")
	}

	sku := made(t, "sku")
	sku["name"] = orDefault(s.SKU, "Standard_LRS")
	sku["tier"] = "Standard"
	set(p, "osType", s.OSType)
	set(p, "hyperVGeneration", s.HyperVGeneration)
	p["incremental"] = s.Incremental
	set(p, "diskSizeGB", diskSizeGB(&s.Snapshot, gallery.LUNOS, s.Content.Size))
	set(p, "diskSizeBytes", s.Content.Size)
	setDate(p, "timeCreated", s.Created)
	set(p, "uniqueId", s.UniqueID)

	p["provisioningState"] = string(s.State)
	if text(p, "creationData.createOption") == "CopyStart" {
		p["completionPercent"] = int64(0)
		if s.State == gallery.SnapshotSucceeded {
			p["completionPercent"] = int64(100)
		}
	}

	p["diskState"] = "Unattached"
	if len(s.Access) > 0 {
		p["diskState"] = "ActiveSAS"
	}
	if s.Import != nil && s.Import.Failed() {
		p["failure"] = map[string]any{"reason": string(s.Import.Reason), "message": s.Import.Message}
	}
	return shown{tree: t, etag: s.ETag, location: s.Location, operation: s.Operation}
}

func (h *handler) listSnapshots(r *request, of gallery.SnapshotKind, render func(resource.Snapshot) (any, error)) (answer, error) {
	group, inGroup := r.vars["group"]
	if inGroup {
		if err := h.inGroup(r); err != nil {
			return answer{}, err
		}
	}
	token, err := skipToken(r.URL.Query())
	if err != nil {
		return answer{}, err
	}
	kept := func(yield func(resource.Snapshot) bool) {
		for s := range h.o.Services.Snapshots.SnapshotsAfter(r.Context(), parseSnapshotCursor(r.sub(), of, token)) {
			if (!inGroup || strings.EqualFold(string(s.Ref.Group), group)) && r.reads(s.Scope()) && !yield(s) {
				return
			}
		}
	}
	return firstPage(r, kept, snapshotCursor, render)
}

// Limits on the lifetime of a SAS URL.
const (
	minAccess = time.Minute
	maxAccess = gallery.MaxLongAccessLife
)

// accessRoutes grant and revoke the SAS URLs of a snapshot or managed disk.
func (h *handler) accessRoutes(of gallery.SnapshotKind, path string) []route {
	return []route{
		{
			method: http.MethodPost,
			path:   path + "/beginGetAccess",
			action: of.Type() + "/beginGetAccess/action",
			write:  true,
			do:     func(r *request) (answer, error) { return h.beginAccess(r, of) },
		},
		{
			method: http.MethodPost,
			path:   path + "/endGetAccess",
			action: of.Type() + "/endGetAccess/action",
			write:  true,
			do:     func(r *request) (answer, error) { return h.endAccess(r, of) },
		},
	}
}

// beginAccess creates a SAS URL for the snapshot's disk. It serves a fixed VHD, or raw bytes with ?format=raw.
func (h *handler) beginAccess(r *request, of gallery.SnapshotKind) (answer, error) {
	var in struct {
		Access     string `json:"access"`
		Duration   int64  `json:"durationInSeconds"`
		Format     string `json:"fileFormat"`
		GuestState bool   `json:"getSecureVMGuestStateSAS"`
	}
	if err := decodeBody(r, &in); err != nil {
		return answer{}, err
	}
	if in.Format != "" && !strings.EqualFold(in.Format, "VHD") {
		return answer{}, unsupported("fileFormat", "SAS URLs serve only VHD; loggia pull writes other formats")
	}
	if in.GuestState {
		return answer{}, unsupported("getSecureVMGuestStateSAS", "disks have no VM guest state")
	}

	grant := h.o.Services.Snapshots.GrantAccess
	if of == gallery.ManagedDisk && strings.EqualFold(in.Access, "Write") {
		if err := h.o.Access.Check(r.Context(), diskAction+"/write", r.resource()); err != nil {
			return answer{}, err
		}
		grant = h.o.Services.Snapshots.GrantWriteAccess
	} else if !strings.EqualFold(in.Access, "Read") {
		return answer{}, fault.At(fault.InvalidParameter, "access",
			"The access level must be Read, or Write for a managed disk that was created for upload.")
	}

	life := time.Duration(in.Duration) * time.Second
	if in.Duration < int64(minAccess/time.Second) || in.Duration > int64(maxAccess/time.Second) {
		return answer{}, fault.At(fault.InvalidParameter, "durationInSeconds",
			"The duration must be %d to %d seconds.", int64(minAccess/time.Second), int64(maxAccess/time.Second))
	}

	s, err := h.o.Services.Snapshots.Snapshot(r.Context(), r.snapshotRef(of))
	if err != nil {
		return answer{}, err
	}
	if s.Disk == "" && !s.AwaitsUpload() {
		return answer{}, fault.New(fault.Conflict, "The %s has no data: its creation is in progress or has failed.", of.Noun())
	}

	w := resource.Write{Operation: r.started(gallery.OperationAccess, r.path, s.Location)}
	path, err := grant(r.Context(), r.snapshotRef(of), life, w)
	if err != nil {
		return answer{}, err
	}
	return ok(map[string]any{"accessSAS": r.base() + path}), nil
}

func (h *handler) endAccess(r *request, of gallery.SnapshotKind) (answer, error) {
	s, err := h.o.Services.Snapshots.Snapshot(r.Context(), r.snapshotRef(of))
	if err != nil {
		return answer{}, err
	}
	w := resource.Write{Operation: r.started(gallery.OperationAccess, r.path, s.Location)}
	if err := h.o.Services.Snapshots.RevokeAccess(r.Context(), r.snapshotRef(of), w); err != nil {
		return answer{}, err
	}
	if s.AwaitsUpload() { // the operation ends when the pages are stored
		return r.accepted(empty(http.StatusAccepted), w.Operation.ID, s.Location), nil
	}
	return empty(http.StatusOK), nil
}
