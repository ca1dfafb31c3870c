package service

import (
	"context"
	"fmt"
	"slices"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/hostview"
)

// RevokeVersion refuses all further reads of a version, with a reason that readers see.
func (s *Galleries) RevokeVersion(ctx context.Context, ref gallery.VersionRef, reason string) (resource.Version, error) {
	if err := gallery.CheckRevocationReason(reason); err != nil {
		return resource.Version{}, err
	}

	lost := s.o.State.View().LostAliases(ref, nil)
	fallbacks, _ := s.Fallbacks(ctx, ref) // if the version does not exist, the command below reports that
	result, err := s.propose(ctx, &command.VersionRevoke{Ref: ref, Reason: reason})
	if err != nil {
		return resource.Version{}, err
	}

	out, err := s.Version(ctx, ref)
	out.LostAliases = lost
	for _, f := range fallbacks {
		if f.Warning != "" {
			out.FallbackWarnings = append(out.FallbackWarnings, f.Warning)
		}
	}

	for _, r := range s.o.State.View().RolloutsOfImage(ref.ImageRef) {
		if r.ETag == result.Index {
			out.AbortedRollouts = append(out.AbortedRollouts, string(r.Channel))
		}
	}

	if holders := hostview.New(s.o.State.View()).Holders(ref.ImageRef, &ref.Version); holders.Hosts > 0 {
		out.Holders = &holders
	}
	if err == nil && s.o.Cluster != nil {
		out.UnconfirmedRegions = s.o.Cluster.UnconfirmedRegions(ctx)
	}
	return out, err
}

// admitRevoked validates a write that creates a version in the revoked state. The caller must have the permission to
// revoke that version.
func (s *Galleries) admitRevoked(ctx context.Context, w resource.Write, row, old *gallery.ImageVersion) error {
	if w.Revoked == "" {
		return nil
	}
	if old != nil && s.o.State.View().Revocation(old.Ref) == nil {
		return &gallery.Error{
			Kind:     gallery.ErrConflict,
			Resource: old.Ref.String(),
			Message:  "it exists, so createRevoked does not apply; revoke it with loggia version revoke",
		}
	}
	if err := gallery.CheckRevocationReason(w.Revoked); err != nil {
		return err
	}
	scoped := *row
	if image := s.o.State.View().Image(row.Ref.ImageRef); image != nil {
		scoped.ResourceGroup = image.ResourceGroup
	}
	return s.o.Access.Allowed(ctx, versionTypeOf(row.Ref.ImageRef)+"/revoke/action", scoped.Scope(), row.Ref.String())
}

// UndoRevocation makes a version readable again. "latest" and the version's channels resolve to it again, unless they
// have advanced to another version in the meantime.
func (s *Galleries) UndoRevocation(ctx context.Context, ref gallery.VersionRef) (resource.Version, error) {
	if _, err := s.propose(ctx, &command.VersionRevoke{Ref: ref, Undo: true}); err != nil {
		return resource.Version{}, err
	}
	return s.Version(ctx, ref)
}

// RemovalImpact lists the aliases that would resolve to nothing if a version were deleted or revoked.
func (s *Galleries) RemovalImpact(_ context.Context, ref gallery.VersionRef) ([]gallery.Alias, error) {
	v := s.o.State.View()
	_, err := found(v.Version(ref), "get version", ref.String())
	return v.LostAliases(ref, nil), err
}

// Fallbacks lists what the aliases of a version would resolve to if it were revoked.
func (s *Galleries) Fallbacks(_ context.Context, ref gallery.VersionRef) (out []v1.Fallback, _ error) {
	v := s.o.State.View()
	row := v.Version(ref)
	if row == nil {
		return nil, notFound("get version", ref.String())
	}
	for _, alias := range v.Aliases(ref.ImageRef, state.Owner)(row) {
		for _, region := range alias.Regions {
			fallback := v.Fallback(row, alias.Selector, region)
			if fallback == nil {
				continue
			}
			next := v1.Fallback{Alias: alias.Selector.String(), Version: versionNumber(fallback)}
			if v.VersionUnproven(fallback.Ref) {
				next.Warning = fmt.Sprintf("%s falls back to %s, whose rollout is unfinished or has failed; "+
					"release another version, or revoke that one too", next.Alias, next.Version)
			}
			at := slices.IndexFunc(out, func(f v1.Fallback) bool { return f.Alias == next.Alias && f.Version == next.Version })
			if at < 0 {
				at = len(out)
				out = append(out, next)
			}
			out[at].Regions = append(out[at].Regions, string(region))
		}
	}
	return out, nil
}

// checkDiskNotRevoked refuses a disk that the caller can read only as part of a revoked version or its export.
func (s *Sources) checkDiskNotRevoked(ctx context.Context, id gallery.DiskID) (revoked error) {
	v := s.o.State.View()
	for _, row := range v.VersionsOfDisk(id) {
		if s.o.Access.Allowed(ctx, versionTypeOf(row.Ref.ImageRef)+"/read", row.Scope(), "") != nil {
			continue
		}
		_, revoked = resolve(ctx, v, row.Ref.ImageRef, gallery.Selector{Number: &row.Ref.Version}, "")
		if revoked == nil {
			return nil
		}
	}
	for _, row := range v.SnapshotsOfDisk(id) {
		if s.o.Access.Allowed(ctx, row.Ref.Kind.Type()+"/read", row.Scope(), "") != nil {
			continue
		}
		revoked = v.ExportWithheld(row)
		if revoked == nil {
			return nil
		}
	}
	return revoked
}
