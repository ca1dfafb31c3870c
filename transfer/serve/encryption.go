package serve

import (
	"context"
	"fmt"

	"loggia/transfer/frame"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// DataKey returns the key of an encrypted Holding, which must implement repository.KeySource, and nil for any other.
func DataKey(ctx context.Context, v Holding) (*frame.Key, error) {
	if source, ok := v.(repository.KeySource); ok {
		return source.DataKey(ctx)
	}
	return nil, nil
}

// sendWhole sends a stored frame, and decrypts it first unless KeepSealed is set. If decryption fails, it sends nothing
// and returns the error as corrupt.
func (s *sender) sendWhole(p *frameRequest, stored []byte) (corrupt, writeErr error) {
	if s.key == nil || s.KeepSealed || p.loc.Kind != pack.Data && !frame.IsSealed(stored) {
		return nil, s.out.Frame(p.refs, stored)
	}
	err := s.key.Unseal(stored, func(decrypted []byte) error {
		writeErr = s.out.Frame(p.refs, decrypted)
		return nil
	})
	if err != nil {
		return fmt.Errorf("%w: frame %s: %w", repository.ErrDamaged, p.loc.FrameID.Short(), err), nil
	}
	return nil, writeErr
}
