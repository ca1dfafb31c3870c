package apply

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	apiresource "loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

func retentionSettings(p v1.RetentionPolicy) *Retention {
	r := &Retention{
		Keep:        p.Keep,
		MaxVersions: p.MaxVersions,
		MaxAge:      time.Duration(p.MaxAgeSeconds) * time.Second,
		KeepUsed:    time.Duration(p.KeepUsedSeconds) * time.Second,
	}
	for channel, seconds := range valueOf(p.KeepReleasedSeconds) {
		insert(&r.KeepReleased, channel, time.Duration(seconds)*time.Second)
	}
	return r
}

func (r *Retention) policy() gallery.RetentionPolicy {
	var periods []gallery.ReleasePeriod
	for _, channel := range slices.Sorted(maps.Keys(r.KeepReleased)) {
		periods = append(periods, gallery.ReleasePeriod{Channel: gallery.ChannelName(channel), Period: r.KeepReleased[channel]})
	}
	return gallery.RetentionPolicy{Keep: r.Keep, MaxVersions: r.MaxVersions, MaxAge: r.MaxAge, KeepUsed: r.KeepUsed, KeepReleased: &periods}
}

// request returns the request that replaces old with r.
func (r *Retention) request(old *Retention) v1.RetentionPolicy {
	p := apiresource.DescribeRetention(r.policy())
	if len(r.KeepReleased) == 0 && len(old.KeepReleased) > 0 {
		p.KeepReleasedSeconds = &map[string]int64{}
	}
	return p
}

func (r *Retention) normalize(address) error {
	err := r.policy().Validate()
	*r = *retentionSettings(r.request(r))
	return err
}

// mildest returns a policy that shrinks or deletes a version only if both policies would.
func (r *Retention) mildest(other *Retention) *Retention {
	both := Retention{KeepUsed: max(r.KeepUsed, other.KeepUsed)}
	if r.MaxVersions > 0 && other.MaxVersions > 0 {
		both.MaxVersions = max(r.MaxVersions, other.MaxVersions)
	}
	if (r.Keep > 0) == (other.Keep > 0) { // otherwise one of them shrinks versions, and spares the newest from maxAge
		both.Keep = max(r.Keep, other.Keep)
		if r.MaxAge > 0 && other.MaxAge > 0 {
			both.MaxAge = max(r.MaxAge, other.MaxAge)
		}
	}
	if both.Keep == 0 && both.MaxVersions == 0 && both.MaxAge == 0 {
		return &Retention{}
	}
	return &both
}

// storedPeriods returns the periods of the channels that exist before the plan runs. The cluster refuses others.
func (r *Retention) storedPeriods(s *session, in scope) (periods map[string]time.Duration) {
	for channel, period := range r.KeepReleased {
		if _, isStored := s.current[address{kind: kindChannel, scope: in, name: channel}.key()]; isStored {
			insert(&periods, channel, period)
		}
	}
	return periods
}

// longestPeriods returns the periods that spare each release that the stored or the declared policy spares.
func (r *Retention) longestPeriods(s *session, c *Change) map[string]time.Duration {
	periods := r.storedPeriods(s, c.scope)
	for channel, period := range c.old.(*Retention).KeepReleased {
		insert(&periods, channel, max(period, periods[channel]))
	}
	return periods
}

// check names the versions that the policy would delete or shrink, except those that the file puts on a channel.
func (r *Retention) check(ctx context.Context, s *session, c *Change) error {
	old := c.old.(*Retention)
	for _, channel := range slices.Sorted(maps.Keys(r.KeepReleased)) {
		if old.KeepReleased[channel] == 0 && !s.exists(address{kind: kindChannel, scope: c.scope, name: channel}) {
			return invalidf("keepReleased", "%s has no channel %s; correct the name, or declare it under channels", c.scope, channel)
		}
	}
	if _, exists := s.current[definitionIn(c.scope).key()]; !exists || isDefault(r) {
		return nil
	}
	for _, channel := range slices.Sorted(maps.Keys(old.KeepReleased)) {
		if r.KeepReleased[channel] < old.KeepReleased[channel] {
			c.warnUnprotected("keepReleased", "the policy spares fewer past releases of %s", channel)
		}
	}
	if r.KeepUsed < old.KeepUsed {
		c.warnUnprotected("keepUsed", "the policy spares fewer versions that are in use")
	}
	if r.Keep < old.Keep && r.MaxAge > 0 {
		c.warnUnprotected("keep", "maxAge applies to more of the newest versions")
	}
	now := *r
	now.KeepReleased = r.storedPeriods(s, c.scope)
	preview, err := s.Client.PreviewRetention(ctx, c.gallery, c.definition, now.request(old))
	if err != nil {
		return err
	}
	affected := map[gallery.RetentionAction][]string{}
	for _, d := range preview.Versions {
		if action := gallery.RetentionAction(cmp.Or(d.Blocked, d.Action)); !s.released[release(c.scope, d.Version)] {
			affected[action] = append(affected[action], d.Version)
		}
	}
	if versions := affected[gallery.RetentionDelete]; len(versions) > 0 {
		c.warnDestructive("the policy will delete these versions: %s", strings.Join(versions, ", "))
	}
	if versions := affected[gallery.RetentionShrink]; len(versions) > 0 {
		c.warnDestructive("the policy will shrink these versions to their home region: %s", strings.Join(versions, ", "))
	}
	return nil
}

// get reads the definition first: its etag covers the policy.
func (*Retention) get(ctx context.Context, s *session, at address) (stored, error) {
	definition, err := s.Client.Image(ctx, at.gallery, at.definition)
	if err != nil {
		return stored{}, err
	}
	r, err := s.Client.Retention(ctx, at.gallery, at.definition)
	return stored{settings: retentionSettings(r.Policy), etag: definition.ETag}, err
}

func (r *Retention) put(ctx context.Context, s *session, c *Change, old stored) error {
	_, err := s.Client.PutRetentionIf(ctx, c.gallery, c.definition, r.request(old.settings.(*Retention)), old.unchanged())
	return err
}

// policiesWithin names the definitions of a gallery or definition scope that have a policy once the plan has run.
func (s *session) policiesWithin(in scope) (names []string) {
	for _, r := range s.current {
		inside := strings.EqualFold(r.gallery, in.gallery) && (in.definition == "" || strings.EqualFold(r.definition, in.definition))
		if r.kind == kindRetention && inside && !isDefault(cmp.Or(s.declared.find(r.address), r.settings)) {
			names = append(names, r.definition)
		}
	}
	return sortedSet(names)
}
