package service

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"loggia/api/audit"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/node/raftclient"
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
	image, err := found(s.o.State.View().Image(ref), "get retention policy", ref.String())
	policy := image.Retention
	if err == nil && proposed != nil {
		policy, err = replacePolicy(s.o.State.View(), &image, *proposed)
	}
	if err != nil {
		return v1.Retention{}, err
	}

	out := v1.Retention{Versions: []v1.RetentionDecision{}, Policy: resource.DescribeRetention(policy)}

	held := s.o.State.View().ExpiryHold() != nil
	for _, d := range slices.Backward(s.decideRetention(ctx, ref, policy, &downloadCollector{s: s})) {
		if held && d.changes() {
			d.Blocked = d.Action
			d.Reason = "blocked: " + d.Reason + ", but expiry is held"
		}
		out.Versions = append(out.Versions, v1.RetentionDecision{
			Version:   d.version.Ref.Version.String(),
			Published: d.version.Created,
			Action:    string(d.Action),
			Reason:    d.Reason,
			Blocked:   string(d.Blocked),
		})
	}
	return out, nil
}

// VersionNeeds says for each version of a definition, highest first, whether a region should get it.
func (s *Galleries) VersionNeeds(_ context.Context, ref gallery.ImageRef, region gallery.RegionName) ([]v1.VersionNeed, error) {
	v := s.o.State.View()
	image, err := found(v.Image(ref), "list needed versions", ref.String())
	if err != nil {
		return nil, err
	}
	if _, err := found(v.Region(region), "list needed versions", string(region)); err != nil {
		return nil, err
	}
	var out []v1.VersionNeed
	for _, n := range v.VersionNeeds(&image, region, time.Now()) {
		need := v1.VersionNeed{Version: n.Version.String(), Rank: n.Rank, Needed: n.Needed, Removed: n.Removed}
		for _, from := range n.RollbackFrom {
			need.RollbackFrom = append(need.RollbackFrom, from.String())
		}
		out = append(out, need)
	}
	return out, nil
}

type retentionDecision struct {
	version *gallery.ImageVersion
	state.RetentionDecision
}

func (d retentionDecision) changes() bool { return d.Action != gallery.RetentionKeep }

func (d *retentionDecision) block(cause string) {
	d.Blocked = d.Action
	d.Action = gallery.RetentionKeep
	d.Reason = "blocked: may be in use: " + cause
}

// decideRetention evaluates a policy for each version, oldest first. Before it decides on a change, it collects the uses
// that the reachable nodes have seen. With KeepUsed, a version counts as unused only after every node that may have served
// it has reported its downloads, because a node also serves while it is partitioned.
func (s *Galleries) decideRetention(ctx context.Context, ref gallery.ImageRef, policy gallery.RetentionPolicy,
	downloads *downloadCollector) []retentionDecision {
	decide := func() (all []retentionDecision) {
		v := s.o.State.View()
		retention := v.Retention(ref, policy, time.Now())
		servedIn := v.ServedIn(downloads.unreported)
		for _, row := range v.Versions(ref) {
			d := retentionDecision{row, retention.Evaluate(row)}
			if policy.KeepUsed > 0 && d.changes() {
				if downloads.err != nil {
					d.block("this node cannot reach the leader")
				} else if regions := servedIn(row); len(regions) > 0 {
					d.block("a node in " + printable.List(regions) + " has not reported its downloads")
				}
			}
			all = append(all, d)
		}
		return all
	}
	all := decide()
	if !slices.ContainsFunc(all, retentionDecision.changes) {
		return all
	}
	downloads.collect(ctx)
	return decide()
}

// downloadCollector brings the downloads of the nodes into the local state. It waits for an unreachable region only once.
type downloadCollector struct {
	s          *Galleries
	unreported []gallery.RegionName
	err        error // the local state may lack reports
}

func (c *downloadCollector) collect(ctx context.Context) {
	for { // after a timeout, the reports of the other regions are seconds old
		failed := c.s.o.Downloads.FlushDownloads(ctx, c.unreported)
		if len(failed) == 0 {
			break
		}
		c.unreported = append(c.unreported, failed...)
	}
	_, _, c.err = c.s.o.Reads.Barrier(ctx, raftclient.Strong)
}

// replacePolicy returns the policy that a request leads to. A request that does not mention KeepReleased keeps it, so
// that a client that is unaware of the rule cannot have past releases deleted. Neither can a mistyped channel.
func replacePolicy(v *state.View, image *gallery.Image, requested gallery.RetentionPolicy) (gallery.RetentionPolicy, error) {
	if err := requested.Validate(); err != nil {
		return requested, err
	}
	for _, spared := range requested.ReleasePeriods() {
		if v.Channel(image.Ref, spared.Channel) == nil && !image.Retention.KeepsReleased(spared.Channel) {
			return requested, &gallery.Error{
				Kind:    gallery.ErrInvalid,
				Field:   "keepReleasedSeconds",
				Message: fmt.Sprintf("%s has no channel %s; correct the name, or create the channel first", image.Ref, spared.Channel),
			}
		}
	}
	if requested.KeepReleased == nil {
		requested.KeepReleased = image.Retention.KeepReleased
	} else if len(*requested.KeepReleased) == 0 {
		requested.KeepReleased = nil
	}
	return requested, nil
}

// PutRetention replaces a definition's policy. The caller must be allowed to do by hand what a policy does.
func (s *Galleries) PutRetention(ctx context.Context, ref gallery.ImageRef, unchanged resource.Condition,
	policy gallery.RetentionPolicy) (v1.Retention, error) {
	if err := policy.Validate(); err != nil {
		return v1.Retention{}, err
	}
	_, err := s.UpdateImage(ctx, ref, resource.Write{MustExist: true, If: unchanged}, func(image *gallery.Image) error {
		for _, verb := range []string{"/read", "/write", "/delete"} {
			if err := s.o.Access.Allowed(ctx, versionTypeOf(ref)+verb, image.Scope(), ref.String()); err != nil {
				return err
			}
		}
		replaced, err := replacePolicy(s.o.State.View(), image, policy)
		image.Retention = replaced
		return err
	})
	if err != nil {
		return v1.Retention{}, err
	}
	return s.Retention(ctx, ref, nil)
}

// retentionDecisions evaluates all policies, each just before its decisions are yielded.
func (s *Galleries) retentionDecisions(ctx context.Context) iter.Seq2[*gallery.Gallery, retentionDecision] {
	return func(yield func(*gallery.Gallery, retentionDecision) bool) {
		v := s.o.State.View()
		downloads := &downloadCollector{s: s}
		for _, g := range v.Galleries("") {
			for _, image := range v.Artifacts(g.Ref) {
				if image.Retention == (gallery.RetentionPolicy{}) {
					continue
				}
				for _, d := range s.decideRetention(ctx, image.Ref, image.Retention, downloads) {
					if !yield(g, d) {
						return
					}
				}
			}
		}
	}
}

// EnforceRetention applies all policies once. It runs on the leader.
func (s *Galleries) EnforceRetention(ctx context.Context) error {
	ctx = resource.WithCaller(ctx, resource.Caller{Principal: "retention"})
	var failure error
	for _, d := range s.retentionDecisions(ctx) {
		if !d.changes() {
			continue
		}
		_, err := s.propose(audit.WithNote(ctx, "retention policy: "+d.Reason),
			&command.RetentionApply{Ref: d.version.Ref, Do: d.Action})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil && !errors.Is(err, gallery.ErrPrecondition) && !errors.Is(err, gallery.ErrNotFound) {
			failure = err // one version must not hold up the others
		}
	}
	return failure
}
