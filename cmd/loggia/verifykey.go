package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/signing"
	"loggia/internal/printable"
	"loggia/internal/signature"
	"loggia/internal/textinput"
)

// verifyFlags make a command accept only signed versions.
type verifyFlags struct {
	files  []string
	policy signing.Policy
}

func (o *verifyFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&o.files, "verify-key", nil,
		"require a signature by a public key in this PEM file, or exit with 9; repeat to accept any of several keys")
	cmd.Flags().StringVar(&o.policy.SignedAs, "signed-as", "",
		"with --verify-key: the GALLERY/IMAGE that was signed, if the version was copied from there")
}

func (o *verifyFlags) enabled() bool { return len(o.files) > 0 }

// load reads the keys. It must precede verify.
func (o *verifyFlags) load() error {
	if o.policy.SignedAs != "" && !o.enabled() {
		return clierr.Usagef("--signed-as needs --verify-key")
	}
	for _, path := range o.files {
		keys, err := parseFile("--verify-key", path, signature.ParsePublicKeys)
		if err != nil {
			return err
		}
		o.policy.Keys = append(o.policy.Keys, keys...)
	}
	return checkSignedAs(o.policy.SignedAs)
}

func checkSignedAs(name string) error {
	if _, err := names(name, 2); name != "" && err != nil {
		return fmt.Errorf("--signed-as %w", err)
	}
	return nil
}

// parseFile reads the text file that a flag names. Every failure is a usage error.
func parseFile[T any](flag, path string, parse func([]byte) (T, error)) (value T, err error) {
	text, err := textinput.ReadFile(path)
	if errors.Is(err, textinput.ErrSecretAsPath) {
		return value, clierr.Usagef("%s: %w", flag, err)
	}
	if err == nil {
		value, err = parse(text)
	}
	if err != nil {
		return value, clierr.Usagef("%s %.200q: %w", flag, path, err)
	}
	return value, nil
}

// resolve looks up a version, and verifies its signature if keys were given.
func (o *verifyFlags) resolve(ctx context.Context, cl *client.Client, n []string, region string, log io.Writer) (v1.Version, error) {
	v, err := resolveForHost(ctx, cl, n, region)
	if err != nil {
		return v, err
	}
	if invalidVersion(n[2]) {
		fmt.Fprintln(log, printable.Line(strings.Join(n, "/")+" is version "+v.Name))
	}
	return v, o.verifyVersion(ctx, cl, n, v, log)
}

// verifyVersion is verify for a version whose custom actions have not been read.
func (o *verifyFlags) verifyVersion(ctx context.Context, cl *client.Client, n []string, v v1.Version, log io.Writer) error {
	if !o.enabled() {
		return nil
	}
	actions, err := signing.Actions(ctx, cl, v)
	if err != nil {
		return err
	}
	return o.verify(ctx, cl, n, v, actions, log)
}

func (o *verifyFlags) verify(ctx context.Context, cl *client.Client, n []string, v v1.Version,
	actions []v1.CustomAction, log io.Writer) error {
	if !o.enabled() {
		return nil
	}
	key, err := o.policy.Verify(ctx, cl, signing.Name{Gallery: n[0], Image: n[1], Version: n[2]}, v, actions)
	if err == nil {
		fmt.Fprintf(log, "%s/%s/%s is signed by key %s\n", n[0], n[1], v.Name, key.ID())
	}
	return err
}
