package member

import "context"

func (in JoinRequest) ID() string { return in.id() }

func (d *JoinHandler) Admit(ctx context.Context, in JoinRequest) error {
	_, err := d.admit(ctx, in, in.id())
	return err
}
