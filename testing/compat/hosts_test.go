package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"go.yaml.in/yaml/v3"

	"loggia/agent"
	"loggia/agent/driver"
	"loggia/agent/driver/directory"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/apply"
)

func TestReleasedAgentStateIsTakenOver(t *testing.T) {
	eachFixture(t, hostReleases, anyStage, func(t *testing.T, f fixture) {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, f)
			defer s.start()()
			admin, options, installed := s.client("data/admin.token"), s.releasedAgent(), s.installedFiles()
			check(t, agent.Run(t.Context(), options))
			s.checkUntouched(installed)
			host, err := admin.Host(t.Context(), "berlin-1")
			check(t, err)
			if host.State != v1.HostReady || len(host.Images) != 2 || host.Duplicate {
				t.Errorf("the host is %+v", host)
			}

			// It still owns what the release installed.
			_, err = admin.RevokeVersion(t.Context(), "h", "os", "1.0.0", "outdated")
			check(t, err)
			check(t, agent.Run(t.Context(), options))
			delete(installed, "os-1.0.0.raw")
			delete(installed, "newest-1.0.0.qcow2")
			s.checkUntouched(installed)
		})
	})
}

// releasedAgent returns the options of the agent in testdata/hosts.sh, with a Download that fails.
// Package agentcmd tests that the agent's file still gives the keys and settings that are in the journal.
func (s *server) releasedAgent() agent.Options {
	t := s.t
	text := bytes.ReplaceAll(s.read(t, "host/state/journal.json"), []byte(s.line(t, "host.path")), []byte(s.path("host")))
	check(t, os.WriteFile(s.path("host/state/journal.json"), text, 0o600))
	var journal struct {
		Objects []struct {
			Uses map[string]struct{ Settings string }
		}
	}
	check(t, json.Unmarshal(text, &journal))
	var file struct{ CA, Token string }
	check(t, yaml.Unmarshal(s.read(t, "host/agent.yaml"), &file))

	o := agent.Options{State: s.path("host/state"), Once: true, Log: s.log, Version: buildVersion,
		Client:     s.connect(client.Options{Token: file.Token, CAPEM: file.CA}),
		Downloader: noDownloads{},
		Images: []agent.Image{
			{Channel: "stable", Name: "os", Keep: 2, Trust: s.signingPolicy(t)},
			{Channel: "latest", Name: "newest"},
		}}
	for i, format := range []string{"raw", "qcow2"} {
		image := &o.Images[i]
		image.Gallery, image.Image, image.DriverName = "h", "os", "directory"
		var err error
		image.Driver, err = directory.New(directory.Config{Path: s.path("host/images"), Format: format},
			driver.Env{Name: image.Name, Channel: image.Channel, WorkDir: image.WorkDir(o.State)})
		check(t, err)
		for _, object := range journal.Objects {
			if use, ok := object.Uses[image.Key()]; ok {
				image.Settings = use.Settings
			}
		}
	}
	return o
}

// installedFiles returns the host's images by name. A link stands for its target.
func (s *server) installedFiles() map[string]os.FileInfo {
	paths, err := filepath.Glob(s.path("host/images/[^.]*"))
	check(s.t, err)
	files := map[string]os.FileInfo{}
	for _, path := range paths {
		files[filepath.Base(path)], err = os.Stat(path)
		check(s.t, err)
	}
	return files
}

func (s *server) checkUntouched(want map[string]os.FileInfo) {
	got := s.installedFiles()
	if len(got) != len(want) || !os.SameFile(got["os-stable.raw"], got["os-1.1.0.raw"]) {
		s.t.Errorf("the host has %v, want %v with 1.1.0 as current", got, want)
	}
	for name, info := range want {
		if !os.SameFile(got[name], info) || !got[name].ModTime().Equal(info.ModTime()) {
			s.t.Errorf("%s was replaced or removed", name)
		}
	}
}

func TestReleasedGalleryFilesApplyWithoutChanges(t *testing.T) {
	eachFixture(t, hostReleases, anyStage, func(t *testing.T, f fixture) {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, f)
			defer s.start()()
			o := apply.Options{Client: s.client("data/admin.token"), InGroup: func(group string) (*client.Client, error) {
				return s.connect(client.Options{Token: s.line(t, "data/admin.token"), ResourceGroup: group}), nil
			}}
			for _, file := range []string{"all.yaml", "one-gallery.yaml"} {
				for _, prune := range []bool{false, true} {
					declared, err := apply.Load([]string{s.path("exports/" + file)}, nil)
					check(t, err)
					plan, err := apply.NewPlan(t.Context(), o, declared, prune)
					check(t, err)
					check(t, plan.Err())
					for _, change := range plan.Changes {
						t.Errorf("%s, prune %t: %+v", file, prune, *change)
					}
				}
			}
		})
	})
}

// connect returns a client of the node on the simulated network.
func (s *server) connect(o client.Options) *client.Client {
	o.Addresses, o.CACert = []string{"https://" + s.options.Advertise}, filepath.Join(s.options.Data, "ca.crt")
	o.Dial = func(ctx context.Context, _, addr string) (net.Conn, error) { return s.host.Dial(ctx, addr) }
	c, err := client.New(o)
	check(s.t, err)
	s.t.Cleanup(func() { c.Close() })
	return c
}

type noDownloads struct{}

func (noDownloads) Download(context.Context, agent.Download) error {
	return errors.New("the agent downloads a disk again")
}
