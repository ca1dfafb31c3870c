package service

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func withDataKeys(v *state.View, row *gallery.EncryptionSet) resource.EncryptionSet {
	out := resource.EncryptionSet{EncryptionSet: *row}
	for _, owner := range v.EncryptionSets(row.Ref.Subscription) {
		for _, key := range owner.Keys {
			if key.Set.Equal(row.Ref) && v.Region(key.Region) != nil {
				out.DataKeys = append(out.DataKeys, resource.DataKey{RegionKey: key, Owner: owner.Ref})
			}
		}
	}
	return out
}

// EncryptionSets lists the encryption sets of a subscription by group and name.
func (s *Encryption) EncryptionSets(_ context.Context, sub gallery.SubscriptionID) (out []resource.EncryptionSet, _ error) {
	v := s.o.State.View()
	for _, row := range v.EncryptionSets(sub) {
		out = append(out, withDataKeys(v, row))
	}
	return out, nil
}

// EncryptionSet returns one encryption set.
func (s *Encryption) EncryptionSet(_ context.Context, ref gallery.EncryptionSetRef) (resource.EncryptionSet, error) {
	v := s.o.State.View()
	row := v.EncryptionSet(ref)
	if row == nil {
		return resource.EncryptionSet{}, notFound("get encryption set", ref.String())
	}
	return withDataKeys(v, row), nil
}

// EncryptionSetUsers returns the sorted ARM ids of the versions that use a set and that the caller may read.
func (s *Encryption) EncryptionSetUsers(ctx context.Context, ref gallery.EncryptionSetRef) (ids []string, _ error) {
	for _, v := range s.o.State.View().EncryptedVersions(ref.Subscription) {
		if slices.ContainsFunc(v.Encryption, func(d gallery.DiskEncryption) bool { return d.Set.Equal(ref) }) &&
			s.o.Access.Allowed(ctx, versionType+"/read", v.Scope(), v.Scope()) == nil {
			ids = append(ids, v.Scope())
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// UpdateEncryptionSet creates or changes an encryption set.
func (s *Encryption) UpdateEncryptionSet(ctx context.Context, ref gallery.EncryptionSetRef, w resource.Write,
	change resource.Change[gallery.EncryptionSet]) (resource.EncryptionSet, error) {
	sub, err := s.directory.Subscription(ctx, ref.Subscription)
	if err != nil {
		return resource.EncryptionSet{}, err
	}
	row, err := update(ctx, s.core, target[gallery.EncryptionSet]{
		subscription: ref.Subscription,
		name:         ref.String(),
		blank:        gallery.EncryptionSet{Ref: ref, Domain: gallery.EncryptedDomain(sub.Tenant, uuid.NewString())},
		load:         func(v *state.View) *gallery.EncryptionSet { return v.EncryptionSet(ref) },
		meta:         func(row *gallery.EncryptionSet) (uint64, gallery.RegionName) { return row.ETag, row.Location },
		command: func(_ *state.View, row, _ *gallery.EncryptionSet, unchanged command.Precondition) (command.Command, error) {
			row.Keys = nil // apply keeps its own
			return &command.EncryptionSetPut{Set: *row, If: unchanged}, nil
		},
	}, w, change)
	if err != nil {
		return resource.EncryptionSet{}, err
	}
	return withDataKeys(s.o.State.View(), &row), nil
}

// DeleteEncryptionSet deletes an encryption set that no version uses.
func (s *Encryption) DeleteEncryptionSet(ctx context.Context, ref gallery.EncryptionSetRef, w resource.Write) error {
	_, err := s.submit(ctx, w, &command.EncryptionSetDelete{Ref: ref, If: precondition(w)})
	return err
}
