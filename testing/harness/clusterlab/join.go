package clusterlab

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"loggia/testing/harness/ports"
)

// Join adds a region to a running cluster on loopback. Its node does not vote, so it can be stopped at any time, and it
// runs at the normal CPU priority. s3 is like Options.S3, and needs Main.
func (c *Cluster) Join(ctx context.Context, region, s3 string) (err error) {
	if c.Lab != nil {
		return errors.New("a region cannot join a cluster with network namespaces")
	}
	c.o.Regions = append(slices.Clip(c.o.Regions), region)
	c.joined = append(c.joined, region)
	for _, base := range []int{apiPort, gossipPort, s3Port} {
		if c.ports[regionPort{region, base}], err = ports.Reserve(); err != nil {
			return err
		}
	}
	if s3 != "" {
		if c.s3[region], err = c.startS3(ctx, region, s3); err != nil {
			return err
		}
	}
	if err := c.configure(ctx, region, false); err != nil {
		return err
	}
	if err := c.Start(ctx, region); err != nil {
		return err
	}
	return c.WaitReady(ctx, region)
}

// ConfigFile is the file that a region's daemon reads when it starts.
func (c *Cluster) ConfigFile(region string) string {
	return filepath.Join(c.dir(region), "loggia.yaml")
}
