package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"

	"loggia/api/authz"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// VersionService is what the version routes need.
type VersionService interface {
	Image(context.Context, gallery.ImageRef) (gallery.Image, error)
	SelectVersion(context.Context, gallery.ImageRef, gallery.Selector, gallery.RegionName) (resource.Version, error)
	// Versions lists an image's versions in numeric order. The function that it returns adds the status to one of them.
	Versions(context.Context, gallery.ImageRef) ([]*gallery.ImageVersion, func(*gallery.ImageVersion) resource.Version, error)
	Version(context.Context, gallery.VersionRef) (resource.Version, error)
	UpdateVersion(context.Context, gallery.VersionRef, resource.Write, resource.Change[gallery.ImageVersion]) (resource.Version, error)
	PlanVersion(context.Context, gallery.VersionRef, resource.Write, resource.Change[gallery.ImageVersion]) (resource.VersionPlan, error)
	DeleteVersion(context.Context, gallery.VersionRef, resource.Write) error
	DiscardFailedImport(context.Context, gallery.VersionRef, resource.Write) error
	// Pause pauses a version's replication in the given regions, or in all if there are none.
	Pause(ctx context.Context, ref gallery.VersionRef, regions []string) (v1.Steered, error)
	Resume(ctx context.Context, ref gallery.VersionRef, regions []string) (v1.Steered, error)
}

// ListVersions serves GET .../{i}/versions.
func (h *Handler) ListVersions(r *http.Request) (out v1.List[v1.Version], err error) {
	if ref, q, shared := sharedRequest(r); shared {
		all, err := h.s.Sharing.SharedVersions(r.Context(), ref, q)
		return list(each(all, toSharedVersion)), err
	}
	ref, err := imageRef(r)
	if err != nil {
		return out, err
	}
	rows, withStatus, err := h.s.Galleries.Versions(r.Context(), ref)
	if err == nil {
		_, err = h.s.Galleries.Image(r.Context(), ref)
	}
	rows, err = authz.Readable(r.Context(), rows, err, (*gallery.ImageVersion).Scope)
	return list(each(rows, func(row *gallery.ImageVersion) v1.Version { return toVersion(withStatus(row)) })), err
}

// GetVersion serves GET .../{i}/versions/{v}.
func (h *Handler) GetVersion(r *http.Request) (out v1.Version, err error) {
	if ref, q, shared := sharedRequest(r); shared {
		if !ref.Numbered() {
			q.Region = cmp.Or(q.Region, resource.CallerOf(r.Context()).NameRegion())
		}
		version, err := h.s.Sharing.SharedVersion(r.Context(), ref, q)
		return toSharedVersion(version), err
	}
	version, err := h.s.selectVersion(r.Context(), r.PathValue("g"), r.PathValue("i"), r.PathValue("v"), r.URL.Query().Get("region"))
	return toVersion(version), err
}

// selectVersion resolves a version, channel or latest in the context's subscription. region may be empty.
func (s Services) selectVersion(ctx context.Context, g, i, v, region string) (out resource.Version, err error) {
	if region != "" {
		if _, err := s.Cluster.Region(ctx, region); err != nil {
			return out, err
		}
	}
	ref, refErr := gallery.ParseImageRef(resource.ScopeOf(ctx).Subscription, g+"/"+i)
	selector, err := gallery.ParseSelector(v)
	if err := cmp.Or(refErr, err); err != nil {
		return out, err
	}
	return s.Galleries.SelectVersion(ctx, ref, selector, gallery.NormalizeRegion(region))
}

// PutVersion serves PUT .../{i}/versions/{v}.
func (h *Handler) PutVersion(r *http.Request, in v1.Version) (out v1.Version, err error) {
	ref, write, err := parseWrite(r, versionRef)
	if err != nil {
		return out, err
	}
	write.UseDefaults = !in.IgnoreDefaults
	write.Inherit = in.Inherit
	write.MaybeCreateOnly = true
	write.Revoked = in.CreateRevoked
	write.Replaces = in.ReplacesImport
	v, err := h.s.Galleries.UpdateVersion(r.Context(), ref, write, with(replaceVersion, in))
	return toVersion(v), err
}

// PatchVersion serves PATCH .../{i}/versions/{v}.
func (h *Handler) PatchVersion(r *http.Request, in v1.VersionPatch) (out v1.Version, err error) {
	ref, write, err := parseWrite(r, versionRef)
	if err != nil {
		return out, err
	}
	write.AllowRemoval = in.AllowRemoval
	v, err := h.s.Galleries.UpdateVersion(r.Context(), ref, write, with(patchVersion, in))
	return toVersion(v), err
}

// DeleteVersion serves DELETE .../{i}/versions/{v}.
func (h *Handler) DeleteVersion(r *http.Request) error {
	return remove(r, versionRef, h.s.Galleries.DeleteVersion)
}

// DiscardFailedImport serves DELETE .../{i}/versions/{v}/failed-import.
func (h *Handler) DiscardFailedImport(r *http.Request) error {
	return remove(r, versionRef, h.s.Galleries.DiscardFailedImport)
}

func versionRef(r *http.Request) (ref gallery.VersionRef, err error) {
	if ref.ImageRef, err = imageRef(r); err == nil {
		ref.Version, err = gallery.ParseVersion(r.PathValue("v"))
	}
	return ref, err
}

func toVersion(v resource.Version) v1.Version {
	p := v.Publishing
	out := v1.Version{
		Gallery:                 string(v.Ref.Gallery),
		Image:                   artifactName(v.Ref.ImageRef),
		Name:                    v.Ref.Version.String(),
		ID:                      v.Scope(),
		Location:                string(v.Location),
		ReplicaCount:            p.ReplicaCount,
		StorageClass:            string(p.StorageClass),
		Priority:                string(p.Priority),
		ExcludeFromLatest:       p.ExcludeFromLatest,
		AllowDeletionOfReplicas: v.Safety.AllowDeletionOfReplicatedLocations,
		BlockDeletionBeforeEOL:  v.Safety.BlockDeletionBeforeEndOfLife,
		Tags:                    v.Tags,
		State:                   string(v.Aggregated(v.Regions)),
		Published:               v.Created,
		Updated:                 v.Updated,
		ETag:                    etag(v.ETag),
	}

	out.EncryptionSet = v.EncryptionSetID(gallery.LUNOS)
	out.Encrypted = out.EncryptionSet != ""
	out.PublishedBy, out.PublishedByName = v.CreatedBy, v.CreatedByName
	out.BIOSOnly = v.BIOSOnly
	out.ImportedFile = v1.ImportedFile(v.ImportedFile)
	out.DownloadCount = v.Downloads.Count
	out.LastDownloaded = v.Downloads.Last
	if !p.EndOfLife.IsZero() {
		out.EndOfLife = &p.EndOfLife
	}
	if q := v.Quarantine; q != nil {
		out.Quarantine = &v1.Violation{Category: q.Category, Details: q.Details, Time: q.Time}
	}
	out.Revocation, out.Warnings = resource.Revocation(v.Revocation, v.RevokedByName), resource.Warnings(v.LostAliases)
	out.Warnings = append(out.Warnings, v.Placement...)
	out.RevocationUndone, out.UnconfirmedRegions = v.RevocationUndone, regionStrings(v.UnconfirmedRegions)
	out.FailedRollout = string(v.FailedRollout)
	out.SkippedByLatest = v.SkippedByLatest
	out.Outage = resource.Outage(&v.ImageVersion, v.Regions, v.Revocation != nil)
	out.LatestIn, out.Channels = toAliases(v.Aliases)

	if a := v.App; a != nil {
		out.App = &v1.App{
			Install:          a.Install,
			Remove:           a.Remove,
			Update:           a.Update,
			PackageFile:      a.PackageFile,
			ConfigFile:       a.ConfigFile,
			RerunAfterReboot: a.AfterReboot == gallery.AfterRebootRerun,
		}
	}

	for n, d := range v.Disks {
		disk := v1.Disk{LUN: d.LUN, Disk: string(d.Disk), Size: d.SizeBytes}
		if n < len(v.Contents) {
			c := v.Contents[n]
			disk.Data = c.Data
			disk.Root = c.Root.String()
			disk.Encrypted = c.Domain.Encrypted()
			if !c.FlatSHA256.IsZero() {
				disk.SHA256 = c.FlatSHA256.String()
			}
		}
		out.Disks = append(out.Disks, disk)
	}
	for _, i := range v.Imports {
		out.Imports = append(out.Imports,
			v1.Import{LUN: i.LUN, Reason: string(i.Reason), Message: i.Message, Replaceable: v.Replaceable})
	}

	for _, t := range p.TargetRegions {
		out.TargetRegions = append(out.TargetRegions, v1.TargetRegion{
			Name:              string(t.Region),
			ReplicaCount:      t.ReplicaCount,
			StorageClass:      string(t.StorageClass),
			ExcludeFromLatest: t.ExcludeFromLatest,
			Priority:          string(t.Priority),
		})
	}
	return out
}

// artifactName is the name of an image, or of an application with @ before it.
func artifactName(r gallery.ImageRef) string {
	if r.Kind == gallery.ArtifactApplication {
		return "@" + string(r.Image)
	}
	return string(r.Image)
}

// GetAppActions returns the custom actions of an application version. It includes those of the application's
// definition, so that a role on the version is enough to install it.
func (h *Handler) GetAppActions(r *http.Request) (out v1.AppActions, err error) {
	ref, err := versionRef(r)
	if err != nil {
		return out, err
	}
	version, err := h.s.Galleries.Version(r.Context(), ref)
	if err != nil {
		return out, err
	}
	definition, err := h.s.Galleries.Image(r.Context(), ref.ImageRef)
	return v1.AppActions{OSType: string(definition.OSType),
		CustomActions: append(customActions(definition.Wire), customActions(version.Wire)...)}, err
}

// customActions extracts the custom actions from the stored ARM body of a definition or version.
func customActions(wire []byte) []v1.CustomAction {
	var body struct {
		Properties struct {
			CustomActions     []v1.CustomAction
			PublishingProfile struct{ CustomActions []v1.CustomAction }
		}
	}
	_ = json.Unmarshal(wire, &body) // validated when written, and absent for resources created through /v1
	return append(body.Properties.CustomActions, body.Properties.PublishingProfile.CustomActions...)
}
