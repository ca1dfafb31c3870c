package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/gallery"
	"loggia/internal/appinstall"
	"loggia/internal/digest"
	"loggia/transfer/pull"
)

// resolveRelease looks up an application version for installation on this machine.
func (c appCommands) resolveRelease(ctx context.Context, cl *client.Client, n []string,
	verify *verifyFlags) (*appinstall.Release, appinstall.Download, error) {
	v, err := resolveForHost(ctx, cl, n, "")
	if err != nil {
		return nil, nil, err
	}
	if err := checkUsable(v, c.err); err != nil {
		return nil, nil, err
	}
	name := v.Gallery + "/" + v.Image + "/" + v.Name
	if v.App == nil || len(v.Disks) == 0 || len(v.Imports) > 0 {
		return nil, nil, &gallery.Error{Kind: gallery.ErrNotFound, Resource: name,
			Message: "its files have not been imported; see loggia status"}
	}
	actions, err := cl.AppActions(ctx, v.Gallery, v.Image, v.Name)
	if err != nil {
		return nil, nil, err
	}
	if err := verify.verify(ctx, cl, n, v, actions.CustomActions, c.err); err != nil {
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
		_, err = pull.Run(ctx, cl.Disk(v.Gallery, v.Image, v.Name, which),
			pull.Options{Root: root, Out: path, TempDir: filepath.Dir(path)})
		if errors.Is(err, pull.ErrVerification) {
			return &gallery.Error{Kind: gallery.ErrVerification, Err: err}
		}
		return err
	}, nil
}

func newRelease(v v1.Version, actions []v1.CustomAction) *appinstall.Release {
	r := &appinstall.Release{Version: v.Name, Install: v.App.Install, Update: v.App.Update, Remove: v.App.Remove,
		Rerun: v.App.RerunAfterReboot, CustomActions: map[string]appinstall.CustomAction{}}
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
			if action.Defaults[p.Name] = p.DefaultValue; p.Required {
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
