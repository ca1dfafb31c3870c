package keyring

import (
	"context"
	"errors"

	"loggia/gallery"
	"loggia/transfer/frame"
)

// Unwrap returns the data key in a wrapped key that is not from the cluster state, such as one from a store's catalog. If
// the cluster knows the domain, the key must match its fingerprint. The result is not cached.
func (k *Keyring) Unwrap(ctx context.Context, domain gallery.Domain, wrapped gallery.WrappedKey) (*frame.Key, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	secret, err := k.provider.unwrap(ctx, domain, wrapped)
	if err != nil {
		return nil, err
	}
	set := k.o.State.View().EncryptionSetOfDomain(domain)
	if set != nil && !set.Fingerprint.IsZero() && fingerprint(secret) != set.Fingerprint {
		return nil, errors.New("it holds another data key than the cluster's encryption set")
	}
	return frame.NewKey(secret)
}

// Adopt replaces the region's wrapped key with one that holds the same data key. A recovered cluster needs it if the
// region's key was rotated after the recovered state.
func (k *Keyring) Adopt(ctx context.Context, domain gallery.Domain, wrapped gallery.WrappedKey) error {
	c, err := copyIn(k.o.State.View(), domain, k.o.Region)
	if err != nil {
		return err
	}
	report := k.reportOn(c)
	wrapped.Revision = c.wrapper.Revision
	c.Wrapped = wrapped
	secret, err := k.unwrap(ctx, c)
	if err != nil {
		return err
	}

	report.Wrapped = wrapped
	report.Fingerprint = fingerprint(secret)
	if _, err := k.o.Reports.Report(ctx, report); err != nil {
		return err
	}
	k.cache.Delete(domain)
	k.o.Log.Info("adopted a wrapped data key from a store", "set", c.owner.Ref, "key", wrapped.KeyName, "version", wrapped.KeyVersion())
	return nil
}
