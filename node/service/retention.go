package service

import (
	"context"
	"errors"
	"slices"
	"sync"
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
func (s *Galleries) Retention(ctx context.Context, ref gallery.ImageRef, proposed *gallery.RetentionPolicy) (v1.Retention, error) {
	image, err := found(s.o.State().Image(ref), "get retention policy", ref.String())
	policy := image.Retention
	if err == nil && proposed != nil {
		policy, err = *proposed, proposed.Validate()
	}
	if err != nil {
		return v1.Retention{}, err
	}
	out := v1.Retention{Versions: []v1.RetentionDecision{}, Policy: v1.RetentionPolicy{Keep: policy.Keep, MaxVersions: policy.MaxVersions,
		MaxAgeSeconds: int64(policy.MaxAge / time.Second), KeepUsedSeconds: int64(policy.KeepUsed / time.Second)}}
	for _, d := range slices.Backward(s.decideRetention(ref, policy, s.downloadCollector(ctx))) {
		out.Versions = append(out.Versions, v1.RetentionDecision{Version: d.version.Ref.Version.String(),
			Published: d.version.Created, Action: string(d.action), Reason: d.reason})
	}
	return out, nil
}

type retentionDecision struct {
	version *gallery.ImageVersion
	action  gallery.RetentionAction
	reason  string
}

func (d retentionDecision) changes() bool { return d.action != gallery.RetentionKeep }

// decideRetention evaluates a policy for each version, oldest first. A version counts as unused only after
// collectDownloads has succeeded, because a node can serve downloads that it has not reported, also while partitioned.
func (s *Galleries) decideRetention(ref gallery.ImageRef, policy gallery.RetentionPolicy, collectDownloads func() error) []retentionDecision {
	decide := func() (all []retentionDecision) {
		v := s.o.State()
		retention := v.Retention(ref, policy, s.o.Now())
		for _, row := range v.Versions(ref) {
			action, reason := retention.Decide(row)
			all = append(all, retentionDecision{row, action, reason})
		}
		return all
	}
	all := decide()
	if policy.KeepUsed == 0 || !slices.ContainsFunc(all, retentionDecision.changes) {
		return all
	}
	err := collectDownloads()
	if err == nil {
		return decide()
	}
	for i, d := range all {
		if d.changes() {
			all[i].action, all[i].reason = gallery.RetentionKeep, "may be in use: "+err.Error()
		}
	}
	return all
}

// downloadCollector returns a function that, on its first call, brings the downloads of all nodes into the local state.
func (s *Galleries) downloadCollector(ctx context.Context) func() error {
	return sync.OnceValue(func() error {
		if s.o.FlushDownloads == nil {
			return nil
		}
		if err := s.o.FlushDownloads(ctx); err != nil {
			return err
		}
		_, _, err := s.o.Settle(ctx, "strong")
		return err
	})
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
	v, collectDownloads := s.o.State(), s.downloadCollector(ctx)
	var failure error
	for _, g := range v.Galleries("") {
		for _, image := range v.Artifacts(g.Ref) {
			if image.Retention == (gallery.RetentionPolicy{}) {
				continue
			}
			for _, d := range s.decideRetention(image.Ref, image.Retention, collectDownloads) {
				if !d.changes() {
					continue
				}
				_, err := s.propose(audit.WithNote(ctx, "retention policy: "+d.reason),
					&command.RetentionApply{Ref: d.version.Ref, Do: d.action})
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
