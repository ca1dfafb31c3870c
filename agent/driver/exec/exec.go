// Package exec is the driver for platforms that have none of their own. It runs one command of the operator's, with the
// action as its last argument and all values in its environment.
package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	osexec "os/exec"
	"slices"
	"strings"

	"loggia/agent/driver"
)

// exitInUse is the exit code with which remove keeps an object. It is EX_TEMPFAIL of sysexits.h.
const exitInUse = 75

// Config is the exec section of an image.
type Config struct {
	Command []string `yaml:"command"` // the program and its first arguments
	Format  string   `yaml:"format"`  // default raw
}

type execDriver struct {
	command []string
	staging driver.Staging
	env     driver.Env
}

// New checks the configuration, and runs nothing.
func New(c Config, env driver.Env) (driver.Driver, error) {
	if len(c.Command) == 0 || c.Command[0] == "" {
		return nil, errors.New("command is required: a list of the program and its arguments, such as [/usr/local/bin/images]")
	}
	staging, err := driver.ParseFormat(c.Format)
	if err := cmp.Or(err, env.Runner.Find(c.Command[0])); err != nil {
		return nil, err
	}
	return &execDriver{command: c.Command, staging: staging, env: env}, nil
}

func (d *execDriver) run(ctx context.Context, action string, o driver.Object, variables ...string) ([]byte, error) {
	runner := d.env.Runner.With("LOGGIA_NAME="+d.env.Name, "LOGGIA_CHANNEL="+d.env.Channel, "LOGGIA_ID="+o.ID,
		"LOGGIA_VERSION="+driver.Number(o.Version), "LOGGIA_FORMAT="+string(d.staging.Output())).With(variables...)
	return runner.Run(ctx, nil, d.command[0], append(slices.Clone(d.command[1:]), action)...)
}

func (d *execDriver) Staging() driver.Staging { return d.staging }

func (d *execDriver) Plan(_ context.Context, r driver.Release) (driver.Object, error) {
	return d.Locate(r.Version), nil
}

func (d *execDriver) Locate(version string) driver.Object {
	return driver.Object{Version: version, ID: d.env.Name + "-" + version}
}

func (d *execDriver) Install(ctx context.Context, o driver.Object, r driver.Release) error {
	_, err := d.run(ctx, "install", o, r.Variables()...)
	return err
}

func (d *execDriver) Inspect(ctx context.Context, o driver.Object) (driver.State, error) {
	out, err := d.run(ctx, "inspect", o)
	if err != nil {
		return driver.Absent, err
	}
	states := map[string]driver.State{"absent": driver.Absent, "partial": driver.Partial, "installed": driver.Installed}
	word := strings.TrimSpace(strings.TrimPrefix(string(out), "\ufeff"))
	state, ok := states[strings.ToLower(word)]
	if !ok {
		return state, fmt.Errorf("%s inspect printed %.80q: must be absent, partial or installed", d.command[0], word)
	}
	return state, nil
}

func (d *execDriver) Switch(ctx context.Context, to *driver.Object, _ []driver.Object) error {
	if to == nil {
		to = &driver.Object{}
	}
	_, err := d.run(ctx, "switch", *to)
	return err
}

func (d *execDriver) Withdraw(ctx context.Context, o driver.Object) error {
	_, err := d.run(ctx, "withdraw", o)
	return err
}

func (d *execDriver) Remove(ctx context.Context, o driver.Object) error {
	_, err := d.run(ctx, "remove", o)
	if exit, ok := errors.AsType[*osexec.ExitError](err); ok && exit.ExitCode() == exitInUse {
		return fmt.Errorf("%w: %w", driver.ErrInUse, err)
	}
	if err != nil {
		return err
	}
	state, err := d.Inspect(ctx, o)
	if err == nil && state != driver.Absent {
		err = fmt.Errorf("%s remove succeeded, but inspect still finds %s", d.command[0], o.ID)
	}
	return err
}
