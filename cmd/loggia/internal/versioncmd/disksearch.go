package versioncmd

import (
	"context"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/gallery"
)

// DiskMatch is a disk of a version that has some content.
type DiskMatch struct {
	Version    string         `json:"version"` // GALLERY/IMAGE/VERSION
	LUN        int            `json:"lun"`     // -1 for the OS disk
	Revocation *v1.Revocation `json:"revocation,omitempty"`
}

// IsOS reports whether the disk is the version's OS disk.
func (m DiskMatch) IsOS() bool { return m.LUN == gallery.LUNOS }

// FindDisks lists the disks with a root, among the image versions that loggia version list shows for the same arguments.
func FindDisks(ctx context.Context, env *cli.Env, cl *client.Client, args []string, root string) ([]DiskMatch, error) {
	set, err := parseImageSet(env, args)
	if err != nil {
		return nil, err
	}
	set.withoutApps = true
	return listEach(ctx, env.UI, cl, set, func(ctx context.Context, g, i string) (matches []DiskMatch, _ error) {
		versions, err := cl.Versions(ctx, g, i)
		for _, v := range versions.Value {
			for _, d := range v.Disks {
				if d.Root == root {
					matches = append(matches, DiskMatch{Version: g + "/" + i + "/" + v.Name, LUN: d.LUN, Revocation: v.Revocation})
				}
			}
		}
		return matches, err
	})
}
