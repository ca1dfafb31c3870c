package service

import (
	"context"
	"errors"
	"slices"
	"time"

	"loggia/api/audit"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
)

// versionTypeOf returns the ARM type of a definition's versions.
func versionTypeOf(ref gallery.ImageRef) string {
	if ref.Kind == gallery.ArtifactApplication {
		return "Microsoft.Compute/galleries/applications/versions"
	}
	return versionType
}

// Retention says what a policy would do now. If proposed is nil, it uses the definition's own.
func (s *Galleries) Retention(_ context.Context, ref gallery.ImageRef, proposed *gallery.RetentionPolicy) (v1.Retention, error) {
	v := s.o.State()
	image, err := found(v.Image(ref), "get retention policy", ref.String())
	policy := image.Retention
	if err == nil && proposed != nil {
		policy, err = *proposed, proposed.Validate()
	}
	if err != nil {
		return v1.Retention{}, err
	}
	out := v1.Retention{Versions: []v1.RetentionDecision{}, Policy: v1.RetentionPolicy{
		Keep: policy.Keep, MaxVersions: policy.MaxVersions, MaxAgeSeconds: int64(policy.MaxAge / time.Second)}}
	retention := v.Retention(ref, policy, s.o.Now())
	for _, row := range slices.Backward(v.Versions(ref)) {
		action, reason := retention.Decide(row)
		out.Versions = append(out.Versions,
			v1.RetentionDecision{Version: row.Ref.Version.String(), Published: row.Created, Action: string(action), Reason: reason})
	}
	return out, nil
}

// PutRetention replaces a definition's policy; the zero policy removes it. The caller must be allowed to do by hand
// what a policy does.
func (s *Galleries) PutRetention(ctx context.Context, ref gallery.ImageRef, policy gallery.RetentionPolicy) (v1.Retention, error) {
	if err := policy.Validate(); err != nil {
		return v1.Retention{}, err
	}
	_, err := s.UpdateImage(ctx, ref, resource.Write{MustExist: true}, func(image *gallery.Image) error {
		for _, verb := range []string{"/read", "/write", "/delete"} {
			if err := s.o.Allowed(ctx, versionTypeOf(ref)+verb, image.Scope(), ref.String()); err != nil {
				return err
			}
		}
		image.Retention = policy
		return nil
	})
	if err != nil {
		return v1.Retention{}, err
	}
	return s.Retention(ctx, ref, nil)
}

// EnforceRetention applies all policies once. It runs on the leader.
func (s *Galleries) EnforceRetention(ctx context.Context) error {
	ctx = resource.WithCaller(ctx, resource.Caller{Principal: "retention"})
	v := s.o.State()
	var failure error
	for _, g := range v.Galleries("") {
		for _, image := range v.Artifacts(g.Ref) {
			if image.Retention == (gallery.RetentionPolicy{}) {
				continue
			}
			retention := v.Retention(image.Ref, image.Retention, s.o.Now())
			for _, row := range v.Versions(image.Ref) {
				action, reason := retention.Decide(row)
				if action == gallery.RetentionKeep {
					continue
				}
				_, err := s.propose(audit.WithNote(ctx, "retention policy: "+reason), &command.RetentionApply{Ref: row.Ref, Do: action})
				if ctx.Err() != nil {
					return ctx.Err()
				}
				if err != nil && !errors.Is(err, gallery.ErrPrecondition) && !errors.Is(err, gallery.ErrNotFound) {
					failure = err // one version must not hold up the others
				}
			}
		}
	}
	return failure
}
