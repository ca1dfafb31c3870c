package service

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/hostview"
	"loggia/node/reach"
)

const readImageAction = "Microsoft.Compute/galleries/images/read"

// Hosts manages the hosts of the request's subscription.
type Hosts struct {
	*core
	sharing *Sharing
}

// AddHost creates a host, and returns it with its credential.
func (s *Hosts) AddHost(ctx context.Context, in v1.HostRequest) (v1.Host, error) {
	v := s.o.State.View()
	ref, err := s.ref(ctx, v, in.Name)
	if err != nil {
		return v1.Host{}, err
	}
	ctx, secrets := s.secretSource(ctx)
	row := gallery.Host{Ref: ref, ID: gallery.HostID(uuid.NewString()), Labels: in.Labels, Credential: newHostCredential(secrets)}
	if err := s.setScope(ctx, v, &row, in.Scope); err != nil {
		return v1.Host{}, err
	}
	if err := setHostAddresses(v, &row, in.Addresses); err != nil {
		return v1.Host{}, err
	}
	if err := cmp.Or(setHostRegion(v, &row, in.Region), row.Validate()); err != nil {
		return v1.Host{}, err
	}
	if row, err = put[gallery.Host](ctx, s.core, &command.HostPut{Host: row}); err != nil {
		return v1.Host{}, err
	}
	return s.withToken(ctx, &row, secrets)
}

// PatchHost changes a host. It returns the credential if the patch replaces it.
func (s *Hosts) PatchHost(ctx context.Context, name string, w resource.Write, patch v1.HostPatch) (v1.Host, error) {
	ref, err := s.ref(ctx, s.o.State.View(), name)
	if err != nil {
		return v1.Host{}, err
	}

	ctx, secrets := s.secretSource(ctx)
	w.MustExist = true
	t := target[gallery.Host]{
		subscription: ref.Subscription,
		name:         "host " + name,
		load:         func(v *state.View) *gallery.Host { return v.Host(ref) },
		meta:         func(row *gallery.Host) (uint64, gallery.RegionName) { return row.ETag, "" },
		command: func(v *state.View, row, _ *gallery.Host, unchanged command.Precondition) (command.Command, error) {
			if err := s.patch(ctx, v, row, patch, secrets); err != nil {
				return nil, err
			}
			if patch == (v1.HostPatch{Rotate: true}) {
				return &command.HostRotate{Ref: ref, Credential: row.Credential, If: unchanged}, nil
			}
			return &command.HostPut{Host: *row, If: unchanged}, row.Validate()
		},
	}

	row, err := update(ctx, s.core, t, w, func(*gallery.Host) error { return nil })
	switch {
	case err != nil:
		return v1.Host{}, err
	case patch.Rotate:
		return s.withToken(ctx, &row, secrets)
	}
	return s.describe(ctx, &row), nil
}

func (s *Hosts) patch(ctx context.Context, v *state.View, row *gallery.Host, patch v1.HostPatch, secrets secretSource) error {
	if patch.Labels != nil {
		row.Labels = *patch.Labels
	}
	if patch.Scope != nil {
		if err := s.setScope(ctx, v, row, *patch.Scope); err != nil {
			return err
		}
	}
	if patch.Addresses != nil {
		if err := setHostAddresses(v, row, *patch.Addresses); err != nil {
			return err
		}
	}
	if !patch.Rotate {
		return nil
	}
	row.Credential = newHostCredential(secrets)
	return s.checkMayHaveCredential(ctx, v, row)
}

// DeleteHost deletes a host, which ends its access.
func (s *Hosts) DeleteHost(ctx context.Context, name string, w resource.Write) error {
	ref, err := s.ref(ctx, s.o.State.View(), name)
	if err == nil {
		_, err = s.propose(ctx, &command.HostDelete{Ref: ref, If: precondition(w)})
	}
	return err
}

func (s *Hosts) ref(ctx context.Context, v *state.View, name string) (gallery.HostRef, error) {
	if err := gallery.CheckHostName(name); err != nil {
		return gallery.HostRef{}, err
	}
	sub, err := s.currentSubscription(ctx, v)
	return gallery.HostRef{Subscription: sub, Name: name}, err
}

func newHostCredential(secrets secretSource) gallery.HostCredential {
	id := gallery.TokenID(uuid.NewString())
	return gallery.HostCredential{ID: id, Hash: secrets.hash(id)}
}

func (s *Hosts) withToken(ctx context.Context, row *gallery.Host, secrets secretSource) (v1.Host, error) {
	secret, err := secrets.tokenSecret(row.Credential.ID, row.Credential.Hash)
	if err != nil {
		return v1.Host{}, err
	}
	out := s.describe(ctx, row)
	out.Token = authn.FormatHostToken(row.ID, secret)
	out.Nodes = reach.Nodes(s.o.State.View(), gallery.RegionName(out.Region))
	return out, nil
}

func (s *Hosts) describe(ctx context.Context, row *gallery.Host) v1.Host {
	out := []v1.Host{hostview.New(s.o.State.View()).Describe(row)}
	s.addContacts(ctx, row.Ref.Subscription, out)
	out[0].Addresses = row.Addresses
	if status := s.o.State.View().HostStatus(row.Ref); status != nil {
		out[0].TrustedCAs, out[0].OtherCAs = reach.Trust(status.Agent)
	}
	return out[0]
}

// setScope replaces a host's scope. The caller must be able to read what the host does not read yet.
func (s *Hosts) setScope(ctx context.Context, v *state.View, row *gallery.Host, names []string) error {
	if len(names) > gallery.MaxHostScopes {
		return errorf(gallery.ErrInvalid, "a scope names at most %d galleries or images, got %d", gallery.MaxHostScopes, len(names))
	}
	sub := row.Ref.Subscription
	old := row.Scope
	row.Scope = nil
	for _, name := range names {
		entry, err := gallery.ParseHostScope(name)
		if err != nil {
			return err
		}
		same := func(other gallery.HostScope) bool { return strings.EqualFold(other.String(), name) }
		if i := slices.IndexFunc(old, same); i >= 0 && v.HostGrant(sub, old[i]) != "" {
			entry = old[i]
		} else if entry, err = s.bindScope(ctx, v, sub, entry); err != nil {
			return err
		}
		if !slices.ContainsFunc(row.Scope, same) {
			row.Scope = append(row.Scope, entry)
		}
	}
	return nil
}

// bindScope ties an entry to the resource that has its name, if the caller may read that.
func (s *Hosts) bindScope(ctx context.Context, v *state.View, sub gallery.SubscriptionID,
	entry gallery.HostScope) (gallery.HostScope, error) {
	if err := s.checkReads(ctx, v, sub, entry); err != nil {
		return entry, err
	}
	g, audience := v.HostGallery(sub, entry.Gallery)
	if g == nil {
		return entry, errorf(gallery.ErrNotFound, "gallery %q does not exist; see loggia gallery list", entry.Gallery)
	}
	bound := gallery.HostScope{Gallery: string(g.Ref.Gallery), Created: g.Created}
	if name, _ := g.SharedName(); audience == state.Consumer {
		bound.Gallery = name.String()
	}
	if entry.Image != "" {
		image := v.Image(gallery.ImageRef{GalleryRef: g.Ref, Image: entry.Image})
		if image == nil {
			return entry, errorf(gallery.ErrNotFound, "image %q does not exist; see loggia image list %s", entry, entry.Gallery)
		}
		bound.Image = image.Ref.Image
		bound.Created = image.Created
	}
	return bound, nil
}

// checkReads requires that the caller can read all that an entry of a scope names.
func (s *Hosts) checkReads(ctx context.Context, v *state.View, sub gallery.SubscriptionID, entry gallery.HostScope) error {
	if name, shared := gallery.ParseSharedName(entry.Gallery); shared {
		if g, _ := v.HostGallery(sub, entry.Gallery); g != nil {
			if _, ok := s.sharing.consumerView(ctx, v, g, sub); ok {
				return nil
			}
		}
		return errorf(gallery.ErrNotFound, "gallery %q does not exist or is not shared with you in this subscription", name)
	}
	for _, action := range []string{readImageAction, readFeedAction} {
		err := s.o.Access.Allowed(ctx, action, scopeOfEntry(v, sub, entry), entry.String())
		if errors.Is(err, gallery.ErrForbidden) {
			return errorf(gallery.ErrForbidden, "the host's credential reads every version of %s, so you also need %s on it; "+
				"ask for the role Reader there", entry, action)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// scopeOfEntry returns the id of a gallery or image of the subscription, which need not exist.
func scopeOfEntry(v *state.View, sub gallery.SubscriptionID, entry gallery.HostScope) string {
	scope := feedGalleryScope(v, gallery.GalleryRef{Subscription: sub, Gallery: gallery.GalleryName(entry.Gallery)})
	if entry.Image != "" {
		scope += "/images/" + string(entry.Image)
	}
	return scope
}

// checkMayHaveCredential requires that the caller can read all that the host reads, or would if a gallery were shared again.
func (s *Hosts) checkMayHaveCredential(ctx context.Context, v *state.View, row *gallery.Host) error {
	sub := row.Ref.Subscription
	for _, entry := range row.Scope {
		_, shared := gallery.ParseSharedName(entry.Gallery)
		lapsed := v.HostGrant(sub, entry) == ""
		if lapsed && (!shared || s.o.Access.AllowedWithin(ctx, v.Subscription(sub), readSharedAction)) {
			continue
		}
		if err := s.checkReads(ctx, v, sub, entry); err != nil {
			return err
		}
	}
	return nil
}
