package repository

import (
	"context"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/pack"
)

// KeySource supplies the data key of an encrypted repository. It is called for every frame, so it should cache.
type KeySource interface {
	// DataKey returns the right key or an error, never a wrong key: that would look like corruption.
	DataKey(ctx context.Context) (*frame.Key, error)
}

// DataKey returns the key of the data frames, or nil if the repository is not encrypted. Manifests, frame tables and
// the index are never encrypted, so that garbage collection and recovery work without the key.
func (r *Repository) DataKey(ctx context.Context) (*frame.Key, error) {
	if r.Encryption == nil {
		return nil, nil
	}
	return r.Encryption.DataKey(ctx)
}

// DataKey returns the key of the writer's repository.
func (w *Writer) DataKey(ctx context.Context) (*frame.Key, error) { return w.repo.DataKey(ctx) }

// DecoderFor returns the decompressor with which frame.Decode reads a frame of this repository.
// The error is that of the KeySource.
func (r *Repository) DecoderFor(ctx context.Context, stored []byte) (frame.Decompressor, error) {
	if r.Encryption == nil || !frame.IsSealed(stored) {
		return r.Decoder, nil
	}
	key, err := r.DataKey(ctx)
	return frame.WithKey(r.Decoder, key), err
}

// sealAndAdd encrypts a data frame and adds the result. In an encrypted repository, Add sends every unencrypted data
// frame through it, so that none reaches a pack.
func (w *Writer) sealAndAdd(ctx context.Context, lane uint64, stored []byte, plain uint32, refs []chunk.Ref) error {
	key, err := w.DataKey(ctx)
	if err != nil {
		return err
	}
	return key.Seal(stored, func(sealed []byte) error {
		return w.Add(ctx, pack.Data, lane, sealed, frame.ID(sealed), plain, refs)
	})
}
