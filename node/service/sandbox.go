package service

import (
	"context"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/node/raftclient"
)

// Sandbox receives the commands of dry runs in place of the Raft log. It is for one goroutine.
type Sandbox struct {
	Fork     *machine.Fork
	Applied  []command.Command // those that have succeeded
	Warnings []string          // about parts of a request that its command does not hold
}

type sandboxKey struct{}

// Enter returns a context whose writes go to the sandbox.
func (b *Sandbox) Enter(ctx context.Context) context.Context {
	return context.WithValue(resource.WithDryRun(ctx), sandboxKey{}, b)
}

// warnInDryRun adds a warning to the dry run that ctx belongs to, if there is one.
func warnInDryRun(ctx context.Context, text string) {
	if box, ok := ctx.Value(sandboxKey{}).(*Sandbox); ok {
		box.Warnings = append(box.Warnings, text)
	}
}

// errDryRunEnded stops a request whose command has succeeded in the sandbox. Nothing that follows a commit runs, so no
// secret is returned and no other node is contacted.
var errDryRunEnded = &gallery.Error{Kind: gallery.ErrNotAllowed, Message: "the dry run has ended; nothing was changed"}

// tryInSandbox returns the error with which the cluster would refuse a command, or else errDryRunEnded.
func (s *core) tryInSandbox(ctx context.Context, h command.Header, c command.Command) error {
	box, ok := ctx.Value(sandboxKey{}).(*Sandbox)
	if !ok {
		return resource.ErrNoDryRun
	}
	if err := raftclient.CheckWrite(s.o.State, h, c); err != nil {
		return err
	}
	result, err := box.Fork.Apply(h, c)
	if err != nil {
		return err
	}
	if err := result.Failure(); err != nil {
		return err
	}
	box.Applied = append(box.Applied, c)
	return errDryRunEnded
}
