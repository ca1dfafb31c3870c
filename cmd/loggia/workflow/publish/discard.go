package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/remedy"
)

// This file replaces a failed import in a cluster that needs two writes for that, because it runs an earlier release.

// discardFailedImport frees the name of pl.existing if the cluster needs that, unless another job has retried it.
func (p Publisher) discardFailedImport(ctx context.Context, pl plan, sources ...Source) error {
	if pl.existing == nil || replaceable(pl.existing) {
		return nil
	}
	failed := *pl.existing
	if failed.App == nil && (failed.Encrypted || failed.ExcludeFromLatest) {
		if err := p.probeUploads(ctx, pl.upload, sources); refused(err) {
			return cannotReplace(failed, err)
		}
	}
	unchanged := client.Precondition{IfMatch: failed.ETag}
	err := p.Client.DiscardFailedImport(ctx, failed.Gallery, failed.Image, failed.Name, unchanged)
	if errors.Is(err, client.ErrOldNode) || errors.Is(err, gallery.ErrNotAllowed) {
		if err = p.Client.DeleteVersion(ctx, failed.Gallery, failed.Image, failed.Name, unchanged); err == nil {
			p.warn("the failed import of " + nameOf(failed) + " was deleted with any role assignments on it, " +
				"because the cluster runs an earlier release")
		}
	}
	if err != nil {
		return cannotReplace(failed, err)
	}
	return nil
}

// probeUploads finds out whether a quota would refuse the sources. The cluster admits no upload for the name of a failed
// import, so the probe has another number.
func (p Publisher) probeUploads(ctx context.Context, request v1.UploadRequest, sources []Source) error {
	request.Target = path.Join(path.Dir(request.Target), unusedNumber)
	for _, s := range sources {
		if s.Remote == nil {
			request.Size = max(request.Size, s.Disk.Size())
		}
	}
	return p.probe(ctx, request)
}

// checkNothingLost refuses a version v that lacks a setting of the failed import.
func (p Publisher) checkNothingLost(ctx context.Context, failed, v v1.Version) error {
	lost, err := p.armOnlySettings(ctx, failed)
	if err != nil {
		return cannotReplace(failed, err)
	}
	lost = append(lost, lostSettings(failed, v)...)
	if len(lost) == 0 {
		return nil
	}
	slices.Sort(lost)
	return conflict(failed, "the cluster runs an earlier release, so replacing this failed import would lose its %s; "+
		"name those settings again, upgrade all nodes, or delete it with %s",
		strings.Join(slices.Compact(lost), ", "), remedy.DeleteVersion)
}

func lostSettings(failed, v v1.Version) (lost []string) {
	check := func(name string, had, has bool) {
		if had && !has {
			lost = append(lost, name)
		}
	}
	check("encryption set", failed.Encrypted, v.EncryptionSet != "")
	check("end of life", failed.EndOfLife != nil, v.EndOfLife != nil)
	check("safety profile", failed.BlockDeletionBeforeEOL, v.BlockDeletionBeforeEOL)
	check("safety profile", failed.AllowDeletionOfReplicas, v.AllowDeletionOfReplicas)
	for key := range failed.Tags {
		_, named := v.Tags[key]
		check(fmt.Sprintf("tag %q", key), true, named)
	}
	for _, t := range v.TargetRegions {
		check("exclusion from latest", excludedIn(failed, t.Name), excludedIn(v, t.Name))
		priority := cmp.Or(targetIn(failed, t.Name).Priority, failed.Priority, "normal")
		check("priority", priority != "normal", cmp.Or(t.Priority, v.Priority) != "")
	}
	return lost
}

// armOnlySettings names the settings of an image version that no request of this package can repeat.
func (p Publisher) armOnlySettings(ctx context.Context, v v1.Version) (names []string, _ error) {
	if v.App != nil {
		return nil, nil
	}
	var body struct {
		Properties struct {
			SecurityProfile   map[string]any
			PublishingProfile struct {
				TargetRegions []struct {
					AdditionalReplicaSets []any
					Encryption            struct {
						OSDiskImage struct{ DiskEncryptionSetID string }
					}
				}
			}
		}
	}
	_, err := p.Client.ARM(ctx, client.ARMRequest{Path: v.ID, APIVersion: copyAPIVersion}, &body)
	if len(body.Properties.SecurityProfile) > 0 {
		names = append(names, "security profile")
	}
	for _, t := range body.Properties.PublishingProfile.TargetRegions {
		if len(t.AdditionalReplicaSets) > 0 {
			names = append(names, "additional replica sets")
		}
		if set := t.Encryption.OSDiskImage.DiskEncryptionSetID; set != "" && !strings.EqualFold(set, v.EncryptionSet) {
			names = append(names, "regional encryption sets")
		}
	}
	return names, err
}
