package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/disks"
)

// slowLink makes an agent choose deltas, as it would at a remote site.
const slowLink = "bandwidth: 20Mbit/s\n"

type realResult struct {
	Agents    int          `json:"agents"`
	Cost      measure.Cost `json:"cost"`
	OneClient deltaWork    `json:"oneClient"` // of a node for one pull that uses deltas throughout
	Nodes     []deltaWork  `json:"nodes"`     // for all agents
}

// deltaWork is a node's delta metrics.
type deltaWork struct {
	Computed int64 `json:"computed"`
	Bytes    int64 `json:"bytes"` // of the chunks in the computed deltas
	Reused   int64 `json:"reused"`
}

func (c cluster) deltaWork(ctx context.Context, node string) (deltaWork, error) {
	computed, computedErr := c.Metric(ctx, node, "loggia_deltas_computed_total")
	bytes, bytesErr := c.Metric(ctx, node, "loggia_delta_computed_bytes_total")
	reused, reusedErr := c.Metric(ctx, node, "loggia_deltas_reused_total")
	return deltaWork{int64(computed), int64(bytes), int64(reused)}, errors.Join(computedErr, bytesErr, reusedErr)
}

// imagePair returns the files of the two versions.
func (b *bench) imagePair(dir string) (oldFile, newFile string, err error) {
	if b.mib == 0 {
		return filepath.Join(b.images, "v1.raw"), filepath.Join(b.images, b.upgrade+".raw"), nil
	}
	oldFile, newFile = filepath.Join(dir, "old.raw"), filepath.Join(dir, "new.raw")
	size := int64(b.mib) << 20
	return oldFile, newFile, errors.Join(disks.Random(oldFile, size, 1), disks.Random(newFile, size, 1), disks.RebuildFile(newFile))
}

func (b *bench) runReal(ctx context.Context, c cluster, into *results) error {
	oldFile, newFile, err := b.imagePair(c.dir)
	if err != nil {
		return err
	}
	if err := c.publish(ctx, oldFile, newFile); err != nil {
		return err
	}
	r := &realResult{Agents: b.real}
	if r.OneClient, err = c.pullAlone(ctx, oldFile); err != nil {
		return err
	}
	agents := make([]realAgent, b.real)
	for i := range agents {
		if agents[i], err = c.addRealAgent(ctx, i); err != nil {
			return err
		}
		if err := agents[i].run(ctx, ""); err != nil {
			return err
		}
		// The agents share one copy of the old version, which halves the disk space that they need.
		if own, shared := agents[i].file(oldVersion), agents[0].file(oldVersion); i > 0 {
			if err := errors.Join(os.Remove(own), os.Link(shared, own)); err != nil {
				return err
			}
		}
	}
	if err := c.move(ctx, newVersion); err != nil {
		return err
	}
	r.Cost, err = c.probe().Around(func() error {
		g, ctx := errgroup.WithContext(ctx)
		for _, a := range agents {
			g.Go(func() error { return a.run(ctx, slowLink) })
		}
		return g.Wait()
	})
	if err != nil {
		return err
	}
	for _, a := range agents {
		if err := disks.Equal(newFile, a.file(channel)); err != nil {
			return err
		}
	}
	for _, node := range nodes {
		work, err := c.deltaWork(ctx, node)
		if err != nil {
			return err
		}
		r.Nodes = append(r.Nodes, work)
	}
	if r.mostDeltaBytes() == 0 {
		return errors.New("the agents used no deltas; raise -mib")
	}
	into.Real = r
	return r.print()
}

// pullAlone measures a node's work for one client, and then restarts the node to empty its cache.
func (c cluster) pullAlone(ctx context.Context, seed string) (deltaWork, error) {
	node, out := nodes[2], filepath.Join(c.dir, "pulled.raw")
	_, err := c.Run(ctx, io.Discard, node, "pull", image+"/"+newVersion, "-o", out, "--seed", seed, "--deltas", "always")
	if err != nil {
		return deltaWork{}, err
	}
	work, err := c.deltaWork(ctx, node)
	if err := errors.Join(err, os.Remove(out), c.Node(node).Stop(), c.Start(ctx, node)); err != nil {
		return work, err
	}
	return work, c.WaitReady(ctx, node)
}

// mostDeltaBytes returns the delta work of the busiest node.
func (r *realResult) mostDeltaBytes() (most int64) {
	for _, work := range r.Nodes {
		most = max(most, work.Bytes)
	}
	return most
}

func (r *realResult) print() error {
	t := measure.Table{Head: []string{"", "deltas computed", "MB of chunks in them", "deltas from the cache"}}
	t.Row("one pull", r.OneClient.Computed, measure.MB(r.OneClient.Bytes), r.OneClient.Reused)
	for i, work := range r.Nodes {
		t.Row("agents at node "+nodes[i], work.Computed, measure.MB(work.Bytes), work.Reused)
	}
	defer fmt.Printf("%d agents update in %.1f s, with %.1f s of the nodes' CPU time\n\n",
		r.Agents, r.Cost.Wall.Seconds(), r.Cost.AllCPU().Seconds())
	return t.Print(os.Stdout)
}

// realAgent is the directory and the configuration of one host.
type realAgent struct {
	cluster
	dir, node, config string
}

func (c cluster) addRealAgent(ctx context.Context, i int) (realAgent, error) {
	a := realAgent{cluster: c, dir: filepath.Join(c.dir, hostName(i)), node: nodes[i%len(nodes)]}
	identity, err := c.Run(ctx, io.Discard, a.node, "host", "add", hostName(i), "--scope", galleryName)
	a.config = fmt.Sprintf("%s\nstate: %q\nimages:\n  - follow: %s\n    directory: {path: %q, format: raw}\n",
		identity, filepath.Join(a.dir, "state"), followed, filepath.Join(a.dir, "images"))
	return a, errors.Join(err, os.Mkdir(a.dir, 0o700))
}

// file returns the file of a version or the link of a channel.
func (a realAgent) file(name string) string {
	return filepath.Join(a.dir, "images", imageName+"-"+name+".raw")
}

// run runs the agent once, with further lines of configuration.
func (a realAgent) run(ctx context.Context, settings string) error {
	file := filepath.Join(a.dir, "host.yaml")
	if err := os.WriteFile(file, []byte(a.config+settings), 0o600); err != nil {
		return err
	}
	cmd := a.CLI(ctx, a.node, "agent", "--config", file, "--once")
	cmd.Env = []string{"HOME=" + a.dir} // without the operator's token or a shared cache
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("agent in %s: %w: %s", a.dir, err, out)
	}
	return nil
}
