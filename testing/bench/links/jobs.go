package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"loggia/testing/bench/measure"
	"loggia/testing/bench/warmup"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
	"loggia/testing/harness/s3servers"
)

// single is a job of s5cmd that shows the rate of one connection.
const single = "download on one connection"

const version = "bench/disk/1.0.0"

// round is one run of all jobs by one program over one link.
type round struct {
	*bench
	link             link
	program          string
	dir, image, copy string
}

func (b *bench) measure(ctx context.Context, l link, program string) error {
	dir, err := os.MkdirTemp(b.work, "loggia-links-")
	if err != nil {
		return err
	}
	r := round{bench: b, link: l, program: program, dir: dir, image: filepath.Join(dir, "disk.raw"), copy: filepath.Join(dir, "copy.raw")}
	return errors.Join(r.run(ctx), os.RemoveAll(dir))
}

func (r round) run(ctx context.Context) error {
	if r.link.mib == 0 {
		r.image = r.debian
	} else if err := disks.Random(r.image, r.link.mib<<20, 1); err != nil {
		return err
	}
	if r.link.busy {
		stop, err := occupyCores(ctx)
		if err != nil {
			return err
		}
		defer stop()
	}

	// Each node has its bucket beside it, and is far from the client and from the other node.
	err := r.withCluster(ctx, clusterlab.Options{Regions: []string{"west", "east"}, Extra: []string{"client"}}, r.farNode)
	if err != nil {
		return err
	}
	// The node is beside the client, and the bucket is far from both.
	return r.withCluster(ctx, clusterlab.Options{Regions: []string{"south"}, Extra: []string{"bucket"}, S3In: "bucket"}, r.farBucket)
}

// input returns the file that a program transfers.
func (r round) input(program string) string {
	if program == s5cmd && r.link.mib == 0 {
		return r.compressed
	}
	return r.image
}

func (r round) withCluster(ctx context.Context, o clusterlab.Options, jobs func(context.Context, *clusterlab.Cluster) error) (err error) {
	if o.Loggia, err = filepath.Abs(r.binaries[r.program]); err != nil {
		return err
	}
	o.Dir, o.S3 = filepath.Join(r.dir, "cluster"), string(s3servers.CondaMinIO)
	o.Networks, o.RTT = true, r.link.rtt
	o.RateMbit, o.Loss = r.link.rateMbit, r.link.loss
	o.TCPBuffer = r.link.tcpBuffer
	c, err := clusterlab.New(ctx, o)
	if err != nil {
		return err
	}
	return errors.Join(jobs(ctx, c), c.Close(), os.RemoveAll(o.Dir))
}

func (r round) farNode(ctx context.Context, c *clusterlab.Cluster) error {
	probe := measure.Probe{Servers: map[string]int{"west": c.Node("west").PID(), "east": c.Node("east").PID()}}
	if err := r.time(ctx, probe, r.program, measure.PublishToNode, c.CLI(ctx, "client", "publish", r.image, version)); err != nil {
		return err
	}
	pull := c.CLI(ctx, "client", "pull", version, "-o", r.copy, "--links=never")
	if err := r.fetch(ctx, probe, r.program, measure.PullFromNode, pull); err != nil {
		return err
	}
	update := c.CLI(ctx, "west", "version", "update", version, "--regions", "west,east", "--wait", "all")
	if err := r.time(ctx, probe, r.program, measure.Replicate, update); err != nil || r.program != current {
		return err
	}
	return r.pipe(ctx, c)
}

// pipe copies the image from the bucket in west to that in east, on east's machine, as a replication does.
func (r round) pipe(ctx context.Context, c *clusterlab.Cluster) error {
	if out, err := r.s5cmdAt(ctx, c, "west", "west", "cp", r.input(s5cmd), object(c, "west")).CombinedOutput(); err != nil {
		return fmt.Errorf("s5cmd cp: %w: %s", err, out)
	}
	from := r.s5cmdAt(ctx, c, "east", "west", "cat", "--concurrency", "16", "--part-size", "16", object(c, "west"))
	to := r.s5cmdAt(ctx, c, "east", "east", "pipe", "--concurrency", "16", "--part-size", "16", object(c, "east"))
	from.Stderr = os.Stderr
	data, err := from.StdoutPipe()
	if err != nil {
		return err
	}
	to.Stdin = data

	if err := r.warm(ctx, s5cmd); err != nil { // before the reader starts, which would otherwise get ahead
		return err
	}
	if err := from.Start(); err != nil {
		return err
	}
	err = r.record(ctx, measure.Probe{}, s5cmd, measure.Piped, to)
	data.Close() // ends the reader if the writer has failed
	return errors.Join(err, from.Wait())
}

func object(c *clusterlab.Cluster, region string) string {
	return "s3://" + c.S3(region).Bucket + "/s5cmd"
}

// s5cmdAt returns a command that runs on one machine, and talks to the bucket of a region.
func (r round) s5cmdAt(ctx context.Context, c *clusterlab.Cluster, machine, region string, args ...string) *exec.Cmd {
	bucket := c.S3(region)
	cmd := c.Lab.CommandContext(ctx, machine, r.s5cmd, append([]string{"--endpoint-url", bucket.Endpoint}, args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "AWS_ACCESS_KEY_ID=" + bucket.AccessKey, "AWS_SECRET_ACCESS_KEY=" + bucket.SecretKey,
		"AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true", "AWS_CA_BUNDLE=" + bucket.CAFile}
	return cmd
}

func (r round) farBucket(ctx context.Context, c *clusterlab.Cluster) error {
	probe := measure.Probe{Servers: map[string]int{"south": c.Node("south").PID()}}
	pull := func(job, links string) error {
		return r.fetch(ctx, probe, r.program, job, c.CLI(ctx, "south", "pull", version, "-o", r.copy, "--links="+links))
	}
	if err := r.time(ctx, probe, r.program, measure.PublishToBucket, c.CLI(ctx, "south", "publish", r.image, version)); err != nil {
		return err
	}
	if err := pull(measure.PullFromBucket, "always"); err != nil {
		return err
	}
	if err := pull(measure.PullThroughNode, "never"); err != nil || r.program != current {
		return err
	}

	object := object(c, "south")
	cp := func(from, to, connections, partMiB string) *exec.Cmd {
		return r.s5cmdAt(ctx, c, "south", "south", "cp", "--concurrency", connections, "--part-size", partMiB, from, to)
	}
	if err := r.time(ctx, measure.Probe{}, s5cmd, measure.Upload, cp(r.input(s5cmd), object, "16", "16")); err != nil {
		return err
	}
	if err := r.fetch(ctx, measure.Probe{}, s5cmd, measure.Download, cp(object, r.copy, "16", "16")); err != nil || r.link.tcpBuffer == 0 {
		return err
	}
	return r.fetch(ctx, measure.Probe{}, s5cmd, single, cp(object, r.copy, "1", fmt.Sprint(r.link.mib)))
}

func (r round) time(ctx context.Context, probe measure.Probe, program, job string, cmd *exec.Cmd) error {
	if err := r.warm(ctx, program); err != nil {
		return err
	}
	return r.record(ctx, probe, program, job, cmd)
}

func (r round) warm(ctx context.Context, program string) error {
	data, err := measure.Allocated(r.input(program))
	if err != nil {
		return err
	}
	return warmup.Memory(ctx, data)
}

func (r round) record(ctx context.Context, probe measure.Probe, program, job string, cmd *exec.Cmd) error {
	cost, err := probe.Run(ctx, cmd)
	if err != nil {
		return fmt.Errorf("%s: %w", job, err)
	}
	fmt.Fprintf(os.Stderr, "%s link, %s, %s: %.1f s\n", r.link.name, program, job, cost.Wall.Seconds())
	r.results = append(r.results, result{Link: r.link.name, Job: job, Program: program, Cost: cost})
	measure.RecordCost(r.link.name+", "+program+", "+job, cost, "west", "east", "south")
	return nil
}

// fetch is time for a job that writes a copy of the image, which it then compares and removes.
func (r round) fetch(ctx context.Context, probe measure.Probe, program, job string, cmd *exec.Cmd) error {
	if err := r.time(ctx, probe, program, job, cmd); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "cmp", r.input(program), r.copy).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", job, err, out)
	}
	return os.Remove(r.copy)
}
