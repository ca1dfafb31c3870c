package appcmd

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
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/gallerycmd"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/gallery"
	"loggia/internal/appinstall"
	"loggia/internal/budget"
	"loggia/internal/clierr"
	"loggia/internal/digest"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/transfer/pull"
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
	verify    trust.Options
}

func addStateDirFlag(cmd *cobra.Command, dir *string) {
	fallback := "/var/lib/loggia-apps"
	if runtime.GOOS == "windows" { // unlike ProgramData, other users cannot write here
		fallback = filepath.Join(os.Getenv("ProgramFiles"), "loggia-apps")
	}
	cmd.Flags().StringVar(dir, "state-dir", param.Getenv("LOGGIA_APP_DIR", fallback),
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
	scope arm.Scope
}

func (t appTarget) name() string { return t.parts[0] + "/" + strings.TrimPrefix(t.parts[1], "@") }

func appTargets(conn *connection.Settings, args []string, parts int) (targets []appTarget, err error) {
	for _, arg := range args {
		t := appTarget{scope: conn.Scope}
		if arm.IsResourceID(arg) {
			if arg, t.scope, err = arm.ParseResourceID(arg); err != nil {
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
func eachApp(env *cli.Env, o *agentFlags, args []string, parts int, do func(*appinstall.Agent, appTarget) error) error {
	targets, err := appTargets(env.Conn, args, parts)
	switch {
	case err != nil:
		return err
	case o.timeout <= 0:
		return clierr.Usagef("--timeout %s: must be positive", o.timeout)
	case o.dir == "":
		return clierr.Usagef("--state-dir: must not be empty")
	}

	agent := &appinstall.Agent{Timeout: o.timeout, Progress: env.UI.Err, ShutdownWait: shutdownWait}
	if agent.Dir, err = filepath.Abs(o.dir); err == nil {
		err = os.MkdirAll(agent.Dir, 0o700)
	}
	if err != nil {
		return fmt.Errorf("%w; run as root or choose another --state-dir", err)
	}
	if agent.BootID, err = appinstall.BootID(); err != nil {
		fmt.Fprintf(env.UI.Err, "warning: cannot detect reboots, so an interrupted script will run again: %v\n", err)
	}

	var failures error
	for _, t := range targets {
		if failures != nil && !o.keepGoing {
			fmt.Fprintf(env.UI.Err, "%s: skipped because an earlier application failed\n", t.name())
			continue
		}
		failures = errors.Join(failures, do(agent, t))
	}
	return failures
}

type applyRelease func(*appinstall.Agent, context.Context, string, *appinstall.Release, appinstall.Download) error

func deployApps(env *cli.Env, cmd *cobra.Command, o *agentFlags, args []string, apply applyRelease) error {
	if err := o.verify.Load(); err != nil {
		return err
	}
	return eachApp(env, o, args, 3, func(agent *appinstall.Agent, t appTarget) error {
		env.Conn.Scope = t.scope
		return env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			release, download, err := resolveRelease(cmd.Context(), env.UI, cl, t.parts, &o.verify)
			if err != nil {
				return err
			}
			return apply(agent, cmd.Context(), t.name(), release, download)
		})(cmd, nil)
	})
}

func appInstall(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "install GALLERY/APP/VERSION...",
		Short: "Install applications on this machine",
		Args:  cobra.MinimumNArgs(1),
		Long: `Download and verify each application, then run its install script, in the order given. VERSION may be
latest or a channel. Nothing runs if the version is already installed; another installed version is updated.

If a script fails, the command prints its output and exits with its exit code (124 for a timeout).`,
		Example: "  loggia app install prod/runtime/2.1.0 prod/agent/latest",
	}
	o := addAgentFlags(cmd)
	input.AddTrustFlags(cmd, &o.verify)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return deployApps(env, cmd, o, args, (*appinstall.Agent).Install)
	}
	return cmd
}

// appUpdate returns loggia app update. If the arguments include versions, the command updates the applications on this
// machine. Otherwise it changes an application's definition in the gallery.
func appUpdate(env *cli.Env) *cobra.Command {
	cmd := gallerycmd.DefinitionUpdate(env, "app", appName)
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
	input.AddTrustFlags(cmd, &o.verify)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// given[true] names a flag that was set for the definition, and given[false] one that was set for this machine.
		given := map[bool]string{}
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
		return deployApps(env, cmd, o, args, (*appinstall.Agent).Update)
	}
	return cmd
}

func appRemove(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "remove GALLERY/APP...",
		Short:   "Remove applications from this machine",
		Args:    cobra.MinimumNArgs(1),
		Example: "  loggia app remove prod/agent",
	}
	o := addAgentFlags(cmd)
	force := cmd.Flags().Bool("force", false, "forget the application even if its remove script fails")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return eachApp(env, o, args, 2, func(agent *appinstall.Agent, t appTarget) error {
			return agent.Remove(cmd.Context(), t.name(), *force)
		})
	}
	return cmd
}

func appRun(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "run GALLERY/APP ACTION",
		Short:   "Run a custom action of an installed application",
		Args:    cobra.ExactArgs(2),
		Example: "  loggia app run prod/agent rotate-logs --param KEEP=7",
	}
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
		return eachApp(env, o, args[:1], 2, func(agent *appinstall.Agent, t appTarget) error {
			return agent.Run(cmd.Context(), t.name(), args[1], parameters, env.UI.Out)
		})
	}
	return cmd
}

func appStatus(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "status [GALLERY/APP]",
		Short:   "Show the applications on this machine",
		Args:    cobra.MaximumNArgs(1),
		Example: "  loggia app status",
	}
	var agent appinstall.Agent
	addStateDirFlag(cmd, &agent.Dir)

	cmd.RunE = func(_ *cobra.Command, args []string) error {
		targets, err := appTargets(env.Conn, args, 2)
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

		t := output.Table{Head: []string{"APPLICATION", "INSTALLED", "LAST ACTION", "STATE", "STARTED", "ERROR"}}
		for _, r := range records {
			installed := "-"
			last := r.Last
			if r.Installed != nil {
				installed = r.Installed.Version
			}
			t.Add(r.Name, installed, last.Action+" "+last.Release.Version, last.State, printable.Time(last.Started),
				printable.Dash(last.Error))
		}
		return env.UI.Print(records, t)
	}
	return cmd
}

// resolveRelease looks up an application version for installation on this machine.
func resolveRelease(ctx context.Context, ui *output.Printer, cl *client.Client, n []string,
	verify *trust.Options) (*appinstall.Release, appinstall.Download, error) {
	v, err := trust.ResolveForHost(ctx, cl, n, "", ui.Err)
	if err != nil {
		return nil, nil, err
	}
	if err := trust.CheckUsable(v, ui.Err); err != nil {
		return nil, nil, err
	}
	name := v.Gallery + "/" + v.Image + "/" + v.Name
	if v.App == nil || len(v.Disks) == 0 || len(v.Imports) > 0 {
		return nil, nil, &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Resource: name,
			Message:  "its files have not been imported; see loggia status",
		}
	}

	actions, err := cl.AppActions(ctx, v.Gallery, v.Image, v.Name)
	if err != nil {
		return nil, nil, err
	}
	if err := verify.Verify(ctx, cl, n, v, actions.CustomActions, ui.Err); err != nil {
		return nil, nil, err
	}
	if (actions.OSType == "Windows") != (runtime.GOOS == "windows") {
		return nil, nil, clierr.Usagef("%s is for %s, but this machine runs %s", name, actions.OSType, runtime.GOOS)
	}

	release := newRelease(v, actions.CustomActions)
	return release, func(ctx context.Context, f appinstall.File, path string) error {
		root, err := digest.Parse(f.Root)
		if err != nil {
			return err
		}
		which := gallery.LUNPackage
		if f == release.Config {
			which = gallery.LUNConfig
		}

		board := progress.NewTransient(ui.Err)
		started := time.Now()
		defer board.Close()
		o := pull.Options{
			Root:    root,
			Out:     path,
			TempDir: filepath.Dir(path),
			Private: v.HasEncryptedDisks(),
			Progress: func(p pull.Progress) {
				board.Set(progress.Bar{Name: f.Name, Done: p.Done(), Total: p.Total}.WithRate(started))
			},
		}
		o.Budget = budget.OfProcess()

		_, err = pull.Run(ctx, cl.Disk(v.Gallery, v.Image, v.Name, which), o)
		if errors.Is(err, pull.ErrVerification) {
			return &gallery.Error{Kind: gallery.ErrVerification, Err: err}
		}
		return err
	}, nil
}

func newRelease(v v1.Version, actions []v1.CustomAction) *appinstall.Release {
	r := &appinstall.Release{
		Version:       v.Name,
		Install:       v.App.Install,
		Update:        v.App.Update,
		Remove:        v.App.Remove,
		Rerun:         v.App.RerunAfterReboot,
		CustomActions: map[string]appinstall.CustomAction{},
	}
	packageName, configName := appinstall.FileNames(strings.TrimPrefix(v.Image, "@"), v.App.PackageFile, v.App.ConfigFile)
	for _, d := range v.Disks {
		if d.LUN == gallery.LUNConfig {
			r.Config = appinstall.File{Name: configName, Root: d.Root}
		} else {
			r.Package = appinstall.File{Name: packageName, Root: d.Root}
		}
	}
	for _, a := range actions {
		action := appinstall.CustomAction{Script: a.Script, Defaults: map[string]string{}}
		for _, p := range a.Parameters {
			action.Defaults[p.Name] = p.DefaultValue
			if p.Required {
				action.Required = append(action.Required, p.Name)
			}
		}
		r.CustomActions[strings.ToLower(a.Name)] = action
	}
	return r
}

// checkFileNames rejects file names that would make every installation fail.
func (o *appOptions) checkFileNames(app string) error {
	packageName, configName := appinstall.FileNames(strings.TrimPrefix(app, "@"), o.app.PackageFile, o.app.ConfigFile)
	for flag, name := range map[string]string{"--package-file-name": o.app.PackageFile, "--config-file-name": o.app.ConfigFile} {
		if err := appinstall.CheckFileName(name); name != "" && err != nil {
			return fmt.Errorf("%s: %w", flag, err)
		}
	}
	if o.config != "" && strings.EqualFold(packageName, configName) {
		return clierr.Usagef("--config-file-name %q: must differ from the package's file name", configName)
	}
	return nil
}
