package azure

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"loggia/api/audit"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

type versionService interface {
	// VersionsAfter lists in numeric order, from the start for nil; the function adds the status to one row.
	VersionsAfter(context.Context, gallery.ImageRef,
		*gallery.Version) (iter.Seq[*gallery.ImageVersion], func(*gallery.ImageVersion) resource.Version)
	Version(context.Context, gallery.VersionRef) (resource.Version, error)
	UpdateVersion(context.Context, gallery.VersionRef, resource.Write, resource.Change[gallery.ImageVersion]) (resource.Version, error)
	DeleteVersion(context.Context, gallery.VersionRef, resource.Write) error
	SourceReplaced(ctx context.Context, v *gallery.ImageVersion, lun int, source gallery.DiskID) bool
	Notes(context.Context, resource.Version) map[gallery.ReplicaKey]string
}

func (r *request) versionRef(a artifact) (gallery.VersionRef, error) {
	n, err := gallery.ParseVersion(r.vars["version"])
	return gallery.VersionRef{ImageRef: r.imageRef(a), Version: n}, err
}

// inImage checks that the group, gallery and definition in the path exist.
func (h *handler) inImage(a artifact) func(*request) error {
	return func(r *request) error {
		if err := h.inGallery(r); err != nil {
			return err
		}
		_, err := h.images(a).load(r)
		return r.parentFault(err, "Microsoft.Compute/"+a.typ, r.vars["gallery"]+"/"+r.vars["image"])
	}
}

// versions is the kind of image versions, or of application versions.
func (h *handler) versions(a artifact) kind {
	return kind{
		typ:      computeNamespace + "/" + a.typ + "/versions",
		path:     a.path() + "/versions/{version}",
		schema:   a.version,
		created:  http.StatusCreated,
		parent:   h.inImage(a),
		list:     h.listVersions(a),
		serveGet: h.getVersion(a),
		load: func(r *request) (shown, error) {
			v, err := h.loadVersion(r, a)
			if err != nil {
				return shown{}, err
			}
			return showVersion(v), nil
		},
		update: func(r *request, w resource.Write, e edit) (shown, error) { return h.updateVersion(r, a, w, e) },
		remove: func(r *request, w resource.Write) error {
			ref, err := r.versionRef(a)
			if err != nil {
				return err
			}
			if w.Purge, err = r.bypassesSoftDelete(); err != nil {
				return err
			}
			return h.o.Services.Galleries.DeleteVersion(r.Context(), ref, w)
		},
		undeletes: func(r *request, in schema.Tree) bool { return h.undeletes(r, a, in) },
	}
}

// allowPublisher takes the result of a route's permission check. It lets a caller who may only add image versions
// proceed with a PUT. The service refuses one that would change a version.
func (r *request) allowPublisher(route *route, refusal error) error {
	if refusal == nil || route.method != http.MethodPut || route.action != computeNamespace+"/"+imageArtifact.typ+"/versions/write" ||
		r.h.o.Access.Check(r.Context(), rbac.ActionCreateVersion, r.resource()) != nil {
		return refusal
	}
	r.writeRefusal = refusal
	return nil
}

// loadVersion returns the version in the path. An invalid version name is reported as not found.
func (h *handler) loadVersion(r *request, a artifact) (resource.Version, error) {
	ref, err := r.versionRef(a)
	if err != nil {
		return resource.Version{}, &gallery.Error{Kind: gallery.ErrNotFound, Resource: r.path}
	}
	v, err := h.o.Services.Galleries.Version(r.Context(), ref)
	if err == nil {
		err = r.sameGroup(v.ResourceGroup)
	}
	return v, err
}

func (h *handler) updateVersion(r *request, a artifact, w resource.Write, e edit) (shown, error) {
	ref, err := r.versionRef(a)
	if err != nil && r.Method == http.MethodPatch {
		return shown{}, r.notFound()
	}
	if err != nil {
		return shown{}, invalidName(err)
	}
	show := func(v gallery.ImageVersion) shown { return showVersion(resource.Version{ImageVersion: v}) }
	apply := func(v *gallery.ImageVersion, tree schema.Tree) error {
		stored := *v
		err := h.applyVersion(r, a, v, tree)
		if r.warning != "" {
			w.Operation.Warning = r.warning
		}
		if err == nil && w.MaybeCreateOnly && stored.ETag != 0 && reflect.DeepEqual(show(*v).tree, show(stored).tree) {
			*v = stored // a repeated PUT spells out defaults, which must not count as a change
		}
		return err
	}
	w.Replaces = r.URL.Query().Get("replacesImport") // Azure has no such parameter
	ctx := r.Context()
	if h.sourceReplaced(r, a) {
		w.Operation.Warning, ctx = sourceReplacedWarning, audit.WithNote(ctx, sourceReplacedWarning)
	}
	v, err := h.o.Services.Galleries.UpdateVersion(ctx, ref, w, translate(e, show, apply))
	return showVersion(v), err
}

func (h *handler) applyVersion(r *request, a artifact, v *gallery.ImageVersion, tree schema.Tree) (err error) {
	v.Location = locationOf(tree)
	v.Tags = tags(tree)
	v.Wire = keep(tree)
	needsHome := v.ETag == 0 || v.TargetsHome()
	if v.Publishing, err = r.publishing(tree, v.Publishing); err != nil {
		return err
	}
	if needsHome && len(v.Publishing.TargetRegions) > 0 && !v.TargetsHome() {
		return fault.At(fault.InvalidParameter, targetsPath, "The target regions must contain the version's own location '%s'.", v.Location)
	}
	if requested(member(tree, extendedTargetsPath)) {
		return unsupported(extendedTargetsPath, noEdgeZones)
	}
	if err := h.applyEncryption(r, v, tree); err != nil {
		return err
	}
	safety := members(tree, "properties.safetyProfile")
	v.Safety.AllowDeletionOfReplicatedLocations = flag(safety, "allowDeletionOfReplicatedLocations")
	if a.kind == gallery.ArtifactApplication {
		v.App = appVersionOf(tree)
	} else {
		v.Safety.BlockDeletionBeforeEndOfLife = flag(safety, "blockDeletionBeforeEndOfLife")
	}
	if v.ETag != 0 {
		return nil
	}
	return h.sources(r, a, tree, v)
}

const targetsPath = "properties.publishingProfile.targetRegions"

// publishing reads the publishing profile. The error for an unknown region lists the known ones.
func (r *request) publishing(tree schema.Tree, stored gallery.PublishingProfile) (gallery.PublishingProfile, error) {
	p := members(tree, "properties.publishingProfile")
	out := stored
	out.TargetRegions = nil
	out.ReplicaCount, out.ReplicationMode = int(integer(p, "replicaCount")), text(p, "replicationMode")
	out.StorageClass = gallery.StorageClass(text(p, "storageAccountType"))
	out.ExcludeFromLatest, out.EndOfLife = flag(p, "excludeFromLatest"), date(p, "endOfLifeDate")
	for i, t := range objects(p, "targetRegions") {
		name, err := r.location(text(t, "name"))
		if err != nil {
			return out, fault.At(fault.LocationNotAvailable, fmt.Sprintf("%s[%d].name", targetsPath, i), "%s", err.(*fault.Fault).Message)
		}
		if slices.ContainsFunc(out.TargetRegions, func(t gallery.TargetRegion) bool { return t.Region == name }) {
			return out, fault.At(fault.InvalidParameter, targetsPath, "The region '%s' is listed more than once.", name)
		}
		target := resource.StoredTarget(&stored, name)
		target.ReplicaCount = int(integer(t, "regionalReplicaCount"))
		target.StorageClass = gallery.StorageClass(text(t, "storageAccountType"))
		target.ExcludeFromLatest = flagIf(t, "excludeFromLatest")
		if target.Additional, err = additionalReplicas(t, i); err != nil {
			return out, err
		}
		out.TargetRegions = append(out.TargetRegions, target)
	}
	return out, nil
}

// additionalReplicas sums the additionalReplicaSets of the i-th target region by storage class.
func additionalReplicas(target schema.Tree, i int) (counts gallery.ReplicaCounts, err error) {
	for n, set := range objects(target, "additionalReplicaSets") {
		count := 1
		if set["regionalReplicaCount"] != nil {
			count = int(integer(set, "regionalReplicaCount"))
		}
		if class := text(set, "storageAccountType"); !counts.Add(gallery.StorageClass(class), count) {
			return counts, fault.At(fault.InvalidParameter,
				fmt.Sprintf("%s[%d].additionalReplicaSets[%d].storageAccountType", targetsPath, i, n),
				"'%s' is not supported. Use Standard_LRS, Standard_ZRS or Premium_LRS.", class)
		}
	}
	return counts, nil
}

func appVersionOf(tree schema.Tree) *gallery.AppVersion {
	p := members(tree, "properties.publishingProfile")
	return &gallery.AppVersion{
		Install:           text(p, "manageActions.install"),
		Remove:            text(p, "manageActions.remove"),
		Update:            text(p, "manageActions.update"),
		PackageFile:       text(p, "settings.packageFileName"),
		ConfigFile:        text(p, "settings.configFileName"),
		AfterReboot:       text(p, "settings.scriptBehaviorAfterReboot"),
		EnableHealthCheck: flag(p, "enableHealthCheck"),
	}
}

// showVersion returns a version in its ARM form, without its replication status.
func showVersion(v resource.Version) shown {
	t := envelope{
		id:        idOfVersion(v.Ref, v.ResourceGroup),
		name:      v.Ref.Version.String(),
		kind:      "Microsoft.Compute/galleries/" + artifacts(v.Ref.Kind) + "/versions",
		location:  v.Location,
		tags:      v.Tags,
		created:   v.Created,
		updated:   v.Updated,
		createdBy: v.CreatedBy,
		updatedBy: v.UpdatedBy,
	}.on(kept(v.Wire))
	p := made(t, "properties")
	p["provisioningState"] = string(v.Provisioning)
	showPublishing(made(p, "publishingProfile"), v)
	always(p, "safetyProfile.allowDeletionOfReplicatedLocations", v.Safety.AllowDeletionOfReplicatedLocations)
	if v.Ref.Kind == gallery.ArtifactApplication {
		showApp(made(p, "publishingProfile"), v.App)
		return shown{tree: t, etag: v.ETag, location: v.Location, operation: v.Operation}
	}
	always(p, "safetyProfile.blockDeletionBeforeEndOfLife", v.Safety.BlockDeletionBeforeEndOfLife)
	showQuarantine(p, v.Quarantine)
	showStorage(made(p, "storageProfile"), v)
	return shown{tree: t, etag: v.ETag, location: v.Location, operation: v.Operation}
}

// showApp writes the commands and settings, which a version published through /v1 has in its row only.
func showApp(p schema.Tree, app *gallery.AppVersion) {
	if app == nil {
		return
	}
	set(p, "manageActions.install", app.Install)
	set(p, "manageActions.remove", app.Remove)
	set(p, "manageActions.update", app.Update)
	set(p, "settings.packageFileName", app.PackageFile)
	set(p, "settings.configFileName", app.ConfigFile)
	set(p, "settings.scriptBehaviorAfterReboot", app.AfterReboot)
}

func showPublishing(p schema.Tree, v resource.Version) {
	wire := map[gallery.RegionName]schema.Tree{}
	for _, t := range objects(p, "targetRegions") {
		wire[gallery.NormalizeRegion(text(t, "name"))] = t
	}

	var targets []any
	given := map[gallery.RegionName]gallery.TargetRegion{}
	for _, t := range v.Publishing.TargetRegions {
		given[t.Region] = t
	}
	for _, t := range v.Publishing.Targets() {
		o := wire[t.Region]
		if o == nil {
			o = schema.Tree{}
		}
		o["name"] = string(t.Region)
		o["regionalReplicaCount"] = int64(t.ReplicaCount)
		o["storageAccountType"] = string(t.StorageClass)
		if e := given[t.Region].ExcludeFromLatest; e != nil {
			o["excludeFromLatest"] = *e
		} else {
			delete(o, "excludeFromLatest")
		}
		showEncryption(o, t.Region, v.Encryption)
		targets = append(targets, map[string]any(o))
	}

	p["targetRegions"] = targets
	delete(p, "targetExtendedLocations") // stored without effect by earlier releases
	p["replicaCount"] = int64(max(v.Publishing.ReplicaCount, 1))
	p["excludeFromLatest"] = v.Publishing.ExcludeFromLatest
	p["storageAccountType"] = string(orDefault(v.Publishing.StorageClass, gallery.StandardLRS))
	p["replicationMode"] = orDefault(v.Publishing.ReplicationMode, gallery.ReplicationFull)
	setEndOfLife(p, v.Publishing.EndOfLife)
	setDate(p, "publishedDate", v.Created)
}

func orDefault[T ~string](v, otherwise T) T {
	if v == "" {
		return otherwise
	}
	return v
}

// showStorage adds the disks' sizes and caching to the sources, which are echoed as the client wrote them.
func showStorage(s schema.Tree, v resource.Version) {
	wire := map[int]schema.Tree{}
	for _, d := range objects(s, "dataDiskImages") {
		wire[int(integer(d, "lun"))] = d
	}
	delete(s, "dataDiskImages")

	var data []any
	for i, d := range v.Disks {
		size := d.SizeBytes
		if i < len(v.Contents) && v.Contents[i].Size > 0 {
			size = v.Contents[i].Size
		}
		gib := (size + 1<<30 - 1) >> 30
		if d.LUN == gallery.LUNOS {
			o := made(s, "osDiskImage")
			showDisk(o, d, gib)
			continue
		}
		o := wire[d.LUN]
		if o == nil {
			o = schema.Tree{}
		}
		o["lun"] = int64(d.LUN)
		showDisk(o, d, gib)
		data = append(data, map[string]any(o))
	}

	for lun, o := range wire { // a disk that is still being imported has only what the client wrote
		if len(v.Imports) > 0 && !slices.ContainsFunc(v.Disks, func(d gallery.VersionDisk) bool { return d.LUN == lun }) {
			data = append(data, map[string]any(o))
		}
	}
	slices.SortFunc(data, func(a, b any) int {
		return int(integer(a.(map[string]any), "lun") - integer(b.(map[string]any), "lun"))
	})

	if len(data) > 0 {
		s["dataDiskImages"] = data
	}
	if s["source"] == nil {
		s["source"] = map[string]any{}
	}
}

func showDisk(o schema.Tree, d gallery.VersionDisk, gib int64) {
	o["sizeInGB"] = gib
	set(o, "hostCaching", d.HostCaching)
	if o["source"] == nil {
		o["source"] = map[string]any{}
	}
}

// getVersion serves GET with $expand.
func (h *handler) getVersion(a artifact) func(*request) (answer, error) {
	return func(r *request) (answer, error) {
		if err := h.inGroup(r); err != nil {
			return answer{}, err
		}
		v, err := h.loadVersion(r, a)
		if err != nil {
			return answer{}, err
		}
		s := showVersion(v)
		status := false
		for expand := range strings.SplitSeq(r.URL.Query().Get("$expand"), ",") {
			switch e := strings.TrimSpace(expand); strings.ToLower(e) {
			case "", "uefisettings", "validationprofile":
			case "replicationstatus":
				status = true
			default:
				return answer{}, fault.At(fault.InvalidParameter, "$expand",
					"$expand=%s is not supported. Use ReplicationStatus, UefiSettings or ValidationProfile.", e)
			}
		}
		out := r.render(a.version, s)
		if status {
			always(out, "properties.replicationStatus", replicationStatus(v, h.o.Services.Galleries.Notes(r.Context(), v), h.o.Clock.Now()))
		}
		return ok(out).tagged(s.etag), nil
	}
}

func (h *handler) listVersions(a artifact) func(*request) (answer, error) {
	return func(r *request) (answer, error) {
		if err := h.inImage(a)(r); err != nil {
			return answer{}, err
		}
		token, err := skipToken(r.URL.Query())
		if err != nil {
			return answer{}, err
		}
		after, err := parseVersionCursor(token)
		if err != nil {
			return answer{}, err
		}
		rest, whole := h.o.Services.Galleries.VersionsAfter(r.Context(), r.imageRef(a), after)
		kept := func(yield func(*gallery.ImageVersion) bool) {
			for v := range rest {
				if r.reads(v.Scope()) && !yield(v) {
					return
				}
			}
		}
		return firstPage(r, kept, versionCursor, func(v *gallery.ImageVersion) (any, error) {
			return r.render(a.version, showVersion(whole(v))), nil
		})
	}
}
