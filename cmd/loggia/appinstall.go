package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/internal/appinstall"
)

const (
	defaultScriptTimeout = 30 * time.Minute
	shutdownWait         = 5 * time.Second
)

// agentFlags are shared by the commands that act on the local machine.
type agentFlags struct {
	dir       string
	timeout   time.Duration
	keepGoing bool
	verify    verifyFlags
}

func addStateDirFlag(cmd *cobra.Command, dir *string) {
	fallback := "/var/lib/loggia-apps"
	if runtime.GOOS == "windows" { // unlike ProgramData, other users cannot write here
		fallback = filepath.Join(os.Getenv("ProgramFiles"), "loggia-apps")
	}
	cmd.Flags().StringVar(dir, "state-dir", env("LOGGIA_APP_DIR", fallback),
		"directory for the packages, logs and state of this machine's applications (LOGGIA_APP_DIR)")
}

func addAgentFlags(cmd *cobra.Command) *agentFlags {
	o := &agentFlags{}
	addStateDirFlag(cmd, &o.dir)
	cmd.Flags().DurationVar(&o.timeout, "timeout", defaultScriptTimeout, "time limit of each script")
	if strings.HasSuffix(cmd.Use, "...") {
		cmd.Flags().BoolVar(&o.keepGoing, "keep-going", false, "continue with the next application after a failure")
	}
	return o
}

// appTarget is one argument, with the scope that its resource id may have given it.
type appTarget struct {
	parts []string
	scope scope
}

func (t appTarget) name() string { return t.parts[0] + "/" + strings.TrimPrefix(t.parts[1], "@") }

func (c appCommands) appTargets(args []string, parts int) (targets []appTarget, err error) {
	for _, arg := range args {
		t := appTarget{scope: c.scope}
		if isResourceID(arg) {
			if arg, t.scope, err = parseResourceID(arg); err != nil {
				return nil, err
			}
		}
		if t.parts, err = appName(arg, parts); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(targets, func(other appTarget) bool { return strings.EqualFold(other.name(), t.name()) }) {
			return nil, clierr.Usagef("%s is listed twice; a machine has one version of each application", t.name())
		}
		targets = append(targets, t)
	}
	return targets, nil
}

// eachApp checks all arguments, then calls do for each in order.
func (c appCommands) eachApp(o *agentFlags, args []string, parts int, do func(*appinstall.Agent, appTarget) error) error {
	targets, err := c.appTargets(args, parts)
	switch {
	case err != nil:
		return err
	case o.timeout <= 0:
		return clierr.Usagef("--timeout %s: must be positive", o.timeout)
	case o.dir == "":
		return clierr.Usagef("--state-dir: must not be empty")
	}
	agent := &appinstall.Agent{Timeout: o.timeout, Progress: c.err, ShutdownWait: shutdownWait}
	if agent.Dir, err = filepath.Abs(o.dir); err == nil {
		err = os.MkdirAll(agent.Dir, 0o700)
	}
	if err != nil {
		return fmt.Errorf("%w; run as root or choose another --state-dir", err)
	}
	if agent.BootID, err = appinstall.BootID(); err != nil {
		fmt.Fprintf(c.err, "warning: cannot detect reboots, so an interrupted script will run again: %v\n", err)
	}
	var failures error
	for _, t := range targets {
		if failures != nil && !o.keepGoing {
			fmt.Fprintf(c.err, "%s: skipped because an earlier application failed\n", t.name())
			continue
		}
		failures = errors.Join(failures, do(agent, t))
	}
	return failures
}

type applyRelease func(*appinstall.Agent, context.Context, string, *appinstall.Release, appinstall.Download) error

func (c appCommands) deployApps(cmd *cobra.Command, o *agentFlags, args []string, apply applyRelease) error {
	if err := o.verify.load(); err != nil {
		return err
	}
	return c.eachApp(o, args, 3, func(agent *appinstall.Agent, t appTarget) error {
		c.scope = t.scope
		return c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			release, download, err := c.resolveRelease(cmd.Context(), cl, t.parts, &o.verify)
			if err != nil {
				return err
			}
			return apply(agent, cmd.Context(), t.name(), release, download)
		})(cmd, nil)
	})
}

func (c appCommands) appInstall() *cobra.Command {
	cmd := &cobra.Command{Use: "install GALLERY/APP/VERSION...", Short: "Install applications on this machine",
		Args: cobra.MinimumNArgs(1),
		Long: `Download and verify each application, then run its install script, in the order given. VERSION may be
latest or a channel. Nothing runs if the version is already installed; another installed version is updated.

If a script fails, the command prints its output and exits with its exit code (124 for a timeout).`,
		Example: "  loggia app install prod/runtime/2.1.0 prod/agent/latest"}
	o := addAgentFlags(cmd)
	o.verify.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.deployApps(cmd, o, args, (*appinstall.Agent).Install)
	}
	return cmd
}

// appUpdate updates this machine if the arguments have versions, and a definition otherwise.
func (c appCommands) appUpdate() *cobra.Command {
	cmd := galleryCommands(c).definitionUpdate("app", appName)
	updateDefinition := cmd.RunE
	isDefinitionFlag := map[string]bool{}
	cmd.Flags().VisitAll(func(f *pflag.Flag) { isDefinitionFlag[f.Name] = true })
	cmd.Use, cmd.Args = "update GALLERY/APP[/VERSION]...", cobra.MinimumNArgs(1)
	cmd.Short = "Update applications on this machine, or change a definition"
	cmd.Long = `With a VERSION, which may be latest or a channel: update applications that are installed on this machine.
If the new version has no update script, the old version is removed and the new one installed.

Without a VERSION: change the given settings of the definition in the gallery.`
	cmd.Example = "  loggia app update prod/agent/latest\n" + cmd.Example
	o := addAgentFlags(cmd)
	o.verify.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		given := map[bool]string{} // a flag for the definition, and one for the machine
		cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
			if f.Changed {
				given[isDefinitionFlag[f.Name]] = f.Name
			}
		})
		switch definition := len(args) == 1 && strings.Count(args[0], "/") == 1; {
		case definition && (given[true] == "" || given[false] != ""):
			return clierr.Usagef("to update this machine, add a version (%s/latest); "+
				"to change the definition, give only settings such as --description", args[0])
		case definition:
			return updateDefinition(cmd, args)
		case given[true] != "":
			return clierr.Usagef("--%s changes a definition; give one GALLERY/APP without a version", given[true])
		}
		return c.deployApps(cmd, o, args, (*appinstall.Agent).Update)
	}
	return cmd
}

func (c appCommands) appRemove() *cobra.Command {
	cmd := &cobra.Command{Use: "remove GALLERY/APP...", Short: "Remove applications from this machine",
		Args: cobra.MinimumNArgs(1), Example: "  loggia app remove prod/agent"}
	o := addAgentFlags(cmd)
	force := cmd.Flags().Bool("force", false, "forget the application even if its remove script fails")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.eachApp(o, args, 2, func(agent *appinstall.Agent, t appTarget) error {
			return agent.Remove(cmd.Context(), t.name(), *force)
		})
	}
	return cmd
}

func (c appCommands) appRun() *cobra.Command {
	cmd := &cobra.Command{Use: "run GALLERY/APP ACTION", Short: "Run a custom action of an installed application",
		Args: cobra.ExactArgs(2), Example: "  loggia app run prod/agent rotate-logs --param KEEP=7"}
	o := addAgentFlags(cmd)
	pairs := cmd.Flags().StringArray("param", nil, "NAME=VALUE, passed to the script as an environment variable; repeatable")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		parameters := map[string]string{}
		for _, pair := range *pairs {
			name, value, ok := strings.Cut(pair, "=")
			if !ok {
				return clierr.Usagef("--param %q: must be NAME=VALUE", pair)
			}
			parameters[name] = value
		}
		return c.eachApp(o, args[:1], 2, func(agent *appinstall.Agent, t appTarget) error {
			return agent.Run(cmd.Context(), t.name(), args[1], parameters, c.out)
		})
	}
	return cmd
}

func (c appCommands) appStatus() *cobra.Command {
	cmd := &cobra.Command{Use: "status [GALLERY/APP]", Short: "Show the applications on this machine",
		Args: cobra.MaximumNArgs(1), Example: "  loggia app status"}
	var agent appinstall.Agent
	addStateDirFlag(cmd, &agent.Dir)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		targets, err := c.appTargets(args, 2)
		if err != nil {
			return err
		}
		records, err := agent.Status()
		if err != nil {
			return err
		}
		for _, only := range targets {
			records = slices.DeleteFunc(records, func(r *appinstall.Record) bool { return !strings.EqualFold(r.Name, only.name()) })
			if len(records) == 0 {
				return fmt.Errorf("%s: %w", only.name(), appinstall.ErrNotInstalled)
			}
		}
		t := table{head: []string{"APPLICATION", "INSTALLED", "LAST ACTION", "STATE", "STARTED", "ERROR"}}
		for _, r := range records {
			installed, last := "-", r.Last
			if r.Installed != nil {
				installed = r.Installed.Version
			}
			t.add(r.Name, installed, last.Action+" "+last.Release.Version, last.State, display.Time(last.Started), display.Dash(last.Error))
		}
		return c.print(records, t)
	}
	return cmd
}
