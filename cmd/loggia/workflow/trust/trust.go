// Package trust decides whether a host may use a version: it checks signatures, revocations and the end of life.
package trust

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"loggia/agent/follow"
	"loggia/api/client"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/remedy"
	"loggia/internal/signature"
	"loggia/internal/userdir"
)

// Options make a host accept only signed versions.
type Options struct {
	KeyFiles []string
	Policy   signing.Policy
}

func (o *Options) Enabled() bool { return len(o.KeyFiles) > 0 }

// Load reads the keys. It must precede Verify.
func (o *Options) Load() error {
	if o.Policy.SignedAs != "" && !o.Enabled() {
		return clierr.Usagef("%s needs %s", remedy.SignedAs, remedy.VerifyKey)
	}
	for _, path := range o.KeyFiles {
		keys, err := param.ParseFile(remedy.VerifyKey, path, signature.ParsePublicKeys)
		if err != nil {
			return err
		}
		o.Policy.Keys = append(o.Policy.Keys, keys...)
	}
	return CheckSignedAs(o.Policy.SignedAs)
}

func CheckSignedAs(name string) error {
	if _, err := param.SplitName(name, 2); name != "" && err != nil {
		return remedy.Errorf("%s %w", remedy.SignedAs, err)
	}
	return nil
}

// Resolve looks up a version, and verifies its signature if keys were given.
func (o *Options) Resolve(ctx context.Context, cl *client.Client, n []string, region string, log io.Writer) (v1.Version, error) {
	v, err := ResolveForHost(ctx, cl, n, region, log)
	if err != nil {
		return v, err
	}
	if param.InvalidVersion(n[2]) {
		fmt.Fprintln(log, printable.Line(strings.Join(n, "/")+" is version "+v.Name))
	}
	return v, o.VerifyVersion(ctx, cl, n, v, log)
}

// VerifyVersion is Verify for a version whose custom actions have not been read.
func (o *Options) VerifyVersion(ctx context.Context, cl *client.Client, n []string, v v1.Version, log io.Writer) error {
	if !o.Enabled() {
		return nil
	}
	actions, err := signing.Actions(ctx, cl, v)
	if err != nil {
		return err
	}
	return o.Verify(ctx, cl, n, v, actions, log)
}

// Verify requires a trusted signature of v under the name n, if keys were given.
func (o *Options) Verify(ctx context.Context, cl *client.Client, n []string, v v1.Version,
	actions []v1.CustomAction, log io.Writer) error {
	if !o.Enabled() {
		return nil
	}
	key, err := o.Policy.Verify(ctx, cl, signing.Name{Gallery: n[0], Image: n[1], Version: n[2]}, v, actions)
	if err == nil {
		fmt.Fprintf(log, "%s/%s/%s is signed by key %s\n", n[0], n[1], v.Name, key.ID())
	}
	return err
}

// ResolveForHost looks up a version that this machine will use. It refuses older state than an earlier command has seen.
func ResolveForHost(ctx context.Context, cl *client.Client, n []string, region string, log io.Writer) (v1.Version, error) {
	warn := func(err error) {
		if errors.Is(err, follow.ErrForgotten) {
			fmt.Fprintf(log, "warning: %v\n", err)
			return
		}
		fmt.Fprintf(log, "warning: later commands will not remember the releases and revocations that this one has seen: %v; "+
			"set XDG_STATE_HOME to a writable directory\n", err)
	}
	dir, err := userdir.State()
	if err == nil {
		dir = filepath.Join(dir, "seen")
	} else {
		warn(err)
	}
	return follow.Resolve(ctx, cl, follow.Name{Gallery: n[0], Image: n[1], Version: n[2], Region: region}, dir, warn)
}

// CheckUsable rejects a revoked version and warns about one that is past its end of life. The node also rejects a
// revoked version, but data in a local cache never passes through the node.
func CheckUsable(v v1.Version, warnings io.Writer) error {
	if r := v.Revocation; r != nil {
		return &gallery.Error{
			Kind:     gallery.ErrRevoked,
			Resource: v.Gallery + "/" + v.Image,
			Message:  fmt.Sprintf("version %s was revoked: %s", v.Name, r.Reason),
		}
	}
	if v.EndOfLife != nil && v.EndOfLife.Before(time.Now()) {
		fmt.Fprintf(warnings, "warning: %s/%s/%s reached its end of life on %s\n", v.Gallery, v.Image, v.Name,
			v.EndOfLife.Format(time.DateOnly))
	}
	return nil
}
