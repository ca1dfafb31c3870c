// Package appcmd implements loggia app.
package appcmd

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"loggia/agent/localimage"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/gallerycmd"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/internal/publishcmd"
	"loggia/cmd/loggia/workflow/download"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/deltapolicy"
	"loggia/internal/printable"
	"loggia/transfer/pull"
)

// appName splits GALLERY/APP[/VERSION] into n parts, and adds the @ that marks an application in the API.
func appName(arg string, n int) ([]string, error) {
	p, err := param.SplitName(arg, n)
	if err != nil {
		return nil, err
	}
	p[1] = "@" + strings.TrimPrefix(p[1], "@")
	return p, nil
}

func App(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "app",
		Short: "Manage VM applications",
		Long: `A VM application is a package with an optional default configuration. It is published, replicated and
verified like an image. In status, wait and version commands, refer to it as GALLERY/@APP/VERSION.`,
	}
	cmd.AddCommand(appList(env), appShow(env), appCreate(env), appUpdate(env), appPublish(env), appPull(env),
		appInstall(env), appRemove(env), appRun(env), appStatus(env),
		gallerycmd.DefinitionDelete(env, "delete GALLERY/APP", "Delete an application from its gallery", appName))
	return cmd
}

func appList(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "list GALLERY",
		Short:   "List the applications of a gallery",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia app list prod",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			apps, err := cl.Applications(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			t := output.Table{Head: []string{"APPLICATION", "OS", "DESCRIPTION", "UPDATED"}}
			for _, a := range apps.Value {
				t.Add(a.Gallery+"/"+a.Name, a.OSType, printable.Dash(a.Description), printable.Time(a.Updated))
			}
			return env.UI.Print(apps.Value, t)
		}),
	}
}

func appShow(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "show GALLERY/APP[/VERSION]",
		Short:   "Show an application, or a version with its scripts",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia app show prod/agent\n  loggia app show prod/agent/latest",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			n, err := appName(args[0], min(max(strings.Count(args[0], "/")+1, 2), 3))
			if err != nil {
				return err
			}
			if len(n) == 3 {
				return describe.ShowVersion(cmd.Context(), env.UI, cl, n, "")
			}
			a, err := cl.Image(cmd.Context(), n[0], n[1])
			if err != nil {
				return err
			}
			t := describe.DefinitionDetails(a)
			versions, _ := cl.Versions(cmd.Context(), n[0], n[1]) // a role may cover only the definition
			var numbers []string
			for _, v := range versions.Value {
				numbers = append(numbers, v.Name)
			}
			t.Detail("Versions", strings.Join(numbers, ", "))
			return env.UI.Print(a, t)
		}),
	}
}

func appCreate(env *cli.Env) *cobra.Command {
	var i v1.Image
	cmd := &cobra.Command{Use: "create GALLERY/APP", Short: "Create or change an application definition", Args: cobra.ExactArgs(1)}
	f := cmd.Flags()
	f.StringVar(&i.OSType, "os-type", "Linux", "Linux or Windows")
	f.StringVar(&i.Description, "description", "", "free-text description")
	f.StringVar(&i.Location, "location", "", "region (default: the gallery's)")
	input.AddTagFlags(cmd)
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := appName(args[0], 2)
		if err != nil {
			return err
		}
		i.Gallery = n[0]
		i.Name = n[1]
		if i.Tags, err = input.InitialTags(cmd); err != nil {
			return err
		}
		made, err := cl.PutImage(cmd.Context(), i, client.Precondition{OnlyNew: true})
		if errors.Is(err, gallery.ErrPrecondition) {
			return gallerycmd.PatchDefinition(env, cmd, cl, n, gallerycmd.UpdateFlags{})
		}
		if err != nil {
			return err
		}
		return env.UI.Print(made, describe.DefinitionDetails(made))
	})
	return cmd
}

// appOptions holds the flags of app publish.
type appOptions struct {
	publishcmd.Options
	config string
	app    v1.App
	osType string
	files  imagefile.Input
}

func appPublish(env *cli.Env) *cobra.Command {
	var o appOptions
	cmd := &cobra.Command{
		Use:   "publish PACKAGE GALLERY/APP/VERSION",
		Short: "Publish a package as a version of an application",
		Args:  cobra.ExactArgs(2),
		Long: `Publish a package (any file) and an optional default configuration as an application version, and wait
for replication. A missing gallery or application is created. Run the same command again to resume.`,
	}

	f := cmd.Flags()
	f.StringVar(&o.config, "config", "", "file with the default configuration")
	f.StringVar(&o.app.Install, "install", "", "command that installs the application")
	f.StringVar(&o.app.Remove, "remove", "", "command that removes the application")
	f.StringVar(&o.app.Update, "update", "", "command that updates the application (default: remove, then install)")
	f.StringVar(&o.app.PackageFile, "package-file-name", "", "file name of the package on the VM")
	f.StringVar(&o.app.ConfigFile, "config-file-name", "", "file name of the configuration on the VM")
	f.BoolVar(&o.app.RerunAfterReboot, "rerun-after-reboot", false,
		"run a script again if a reboot interrupts it (default: count it as successful)")
	f.StringVar(&o.osType, "os-type", "Linux", "Linux or Windows, if the application has to be created")
	f.StringSliceVar(&o.Regions, "regions", nil, "target regions as REGION[=COUNT[=CLASS]],... (default: the connected node's region)")
	f.StringVar(&o.Wait, "wait", "all", "regions to wait for: local, a number, all or none")
	f.StringVar(&o.Location, "location", "", "home region (default: the connected node's region)")
	f.StringArrayVar(&o.Tag, "tag", nil, "KEY=VALUE")
	f.BoolVar(&o.Exclude, "exclude-from-latest", false, "skip this version when resolving latest")
	f.BoolVar(&o.Fresh, "fresh", false, "start from scratch instead of resuming an interrupted publish")
	input.AddForceReadFlag(cmd, &o.files)
	_ = cmd.MarkFlagRequired("install")
	_ = cmd.MarkFlagRequired("remove")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := appName(args[1], 3)
		if err != nil {
			return err
		}
		if err := o.checkFileNames(n[1]); err != nil {
			return err
		}
		return publishApp(env, cmd, cl, args[0], n, o)
	})
	return cmd
}

func publishApp(env *cli.Env, cmd *cobra.Command, cl *client.Client, file string, n []string, o appOptions) error {
	request, goal, err := publishcmd.NewRequest(env.Conn, cmd, cl, n, o.Options)
	if err != nil {
		return err
	}
	request.Version.App = &o.app
	request.Definition = v1.Image{OSType: o.osType}
	blobs := []publish.Source{{LUN: gallery.LUNPackage, Path: file}}
	if o.config != "" {
		blobs = append(blobs, publish.Source{LUN: gallery.LUNConfig, Path: o.config})
	}
	for _, blob := range blobs {
		if err := o.files.CheckNotWritten(blob.Path); err != nil {
			return err
		}
		if blob.Disk, err = localimage.OpenBlob(blob.Path); err != nil {
			return err
		}
		defer blob.Disk.Close()
		request.Sources = append(request.Sources, blob)
	}
	return publishcmd.PublishAndWait(cmd.Context(), env.UI, cl, request, goal)
}

func appPull(env *cli.Env) *cobra.Command {
	var out, region, seed, deltas string
	var config bool
	cmd := &cobra.Command{
		Use:   "pull GALLERY/APP/VERSION",
		Short: "Download and verify an application package; VERSION may be latest or a channel",
		Args:  cobra.ExactArgs(1),
	}

	f := cmd.Flags()
	f.StringVarP(&out, "output", "o", "", "file to write, or - for standard output")
	f.StringVar(&seed, "seed", "", "older local package to reuse data from; may be the output file")
	f.StringVar(&deltas, "deltas", deltapolicy.Auto,
		"compress new data against similar data in the seed: auto (on slow links), always or never")
	f.BoolVar(&config, "config", false, "download the default configuration instead of the package")
	f.StringVar(&region, "region", "", "region in which to resolve latest or a channel (default: the connected node's region)")
	_ = cmd.MarkFlagRequired("output")
	as := imagefile.Output{Format: string(diskformat.OutputRaw)}
	input.AddOutputFlags(cmd, env.UI, &as)
	var verify trust.Options
	input.AddTrustFlags(cmd, &verify)

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := appName(args[0], 3)
		if err != nil {
			return err
		}
		mode, err := deltaMode(deltas, seed)
		if err != nil {
			return err
		}
		if err := verify.Load(); err != nil {
			return err
		}

		v, err := verify.Resolve(cmd.Context(), cl, n, region, env.UI.Err)
		if err != nil {
			return err
		}

		which := gallery.LUNPackage
		if config {
			which = gallery.LUNConfig
		}
		_, err = download.Disk(cmd.Context(), env.UI, cl, v, download.Options{
			Disk:       param.DiskName(which),
			Out:        out,
			Stdout:     env.UI.Out,
			Format:     as,
			Seed:       seed,
			SeedIsBlob: true,
			Deltas:     mode,
		})
		return err
	})
	return cmd
}

func deltaMode(deltas, seed string) (pull.DeltaMode, error) {
	switch {
	case deltas == deltapolicy.Auto:
		return pull.DeltasAuto, nil
	case deltas == deltapolicy.Never:
		return pull.DeltasNever, nil
	case deltas != deltapolicy.Always:
		return 0, clierr.Usagef("--deltas %q: must be auto, always or never", deltas)
	case seed == "":
		return 0, clierr.Usagef("--deltas=always needs --seed: deltas are made against an older package")
	}
	return pull.DeltasAlways, nil
}
