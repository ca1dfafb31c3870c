package main

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
	"loggia/testing/harness/s3servers"
)

// cpu compares the CPU time of the Debian pairs with the release: of a publish, and of a replication with and without deltas.
func (b *bench) cpu(ctx context.Context, dir string) error {
	for _, image := range []string{"v2b", "v2"} {
		for _, mode := range []string{"always", "never"} {
			publishes, replications := pairs{}, pairs{}
			err := b.alternate(b.repetitions, func(program, binary string) error {
				return withSites(ctx, dir, binary, 0, "deltas: {mode: "+mode+"}\n", func(s sites) error {
					if _, err := s.Run(ctx, io.Discard, source, "publish", b.image("v1"), oldVersion, "--regions", source+","+target); err != nil {
						return err
					}
					cost, publishErr := s.probe().Run(ctx, s.CLI(ctx, source, "publish", b.image(image), newVersion, "--regions", source))
					r, err := s.replicate(ctx, newVersion, source, target)
					b.keepIn(publishes, program, "publish "+image, result{Cost: cost})
					b.keepIn(replications, program, "replicate "+image+", deltas "+mode, r)
					return errors.Join(publishErr, err)
				})
			})
			if err != nil {
				return err
			}
			b.judgeCPU("publish "+image+", deltas "+mode+": CPU time", publishes)
			b.judgeCPU("replicate "+image+", deltas "+mode+": CPU time", replications)
		}
	}
	return nil
}

func (b *bench) judgeCPU(name string, p pairs) {
	seconds := func(r result) float64 { return r.Cost.AllCPU().Seconds() }
	b.OfRelease(name, measure.Values(p[current], seconds), measure.Values(p[released], seconds), 1.05, measure.Seconds)
}

// farBucket is like untrimmed, for a seeded pull through a node whose bucket is 200 ms away.
func (b *bench) farBucket(ctx context.Context, dir string) error {
	const job = "pull the untrimmed update from a far bucket"
	before, after := b.shape("ext4")
	results := pairs{}
	err := b.alternate(b.repetitions, func(program, binary string) (err error) {
		o := clusterlab.Options{Loggia: binary, Dir: filepath.Join(dir, "cluster"), LogLevel: "warn", Regions: []string{source},
			Extra: []string{"bucket"}, S3In: "bucket", S3: string(s3servers.CondaMinIO), Networks: true, RTT: 200 * time.Millisecond}
		c, err := clusterlab.New(ctx, o)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.Close(), os.RemoveAll(o.Dir)) }()
		s := sites{c, o.Dir}
		if err := errors.Join(s.publish(ctx, source, before, oldVersion), s.publish(ctx, source, after, newVersion)); err != nil {
			return err
		}
		// The client asks for deltas as it would on a slow link. The node is in mode auto.
		cost, err := measure.Probe{}.Run(ctx, s.CLI(ctx, source, "pull", newVersion, "-o", filepath.Join(o.Dir, "pulled.raw"),
			"--seed", before, "--deltas", "always", "--no-sync"))
		b.keepIn(results, program, job, result{Cost: cost})
		return err
	})
	if err == nil {
		b.judgeTime(job+": time", results)
	}
	return err
}

// The disk of largeUntrimmed has 20 GB of data, with a program at the start of some spans.
const (
	largeSpans    = 300
	spanBytes     = 64 << 20
	programEvery  = 25
	programBytes  = 8 << 20
	patchedOfEach = 768 << 10 // of each MiB of a program
)

// largeUntrimmed appends a patched copy of each program, and changes a sector in every span.
func (b *bench) largeUntrimmed(ctx context.Context, dir string) error {
	disk := filepath.Join(dir, "disk.raw")
	if err := editFile(disk, fillLarge); err != nil {
		return err
	}
	o := clusterlab.Options{Loggia: b.loggia, Config: "deltas: {mode: always}\n", MemoryCap: clusterlab.MemoryCap(512<<20, &b.Verdicts)}
	return withOptions(ctx, dir, o, func(s sites) error {
		if _, err := s.Run(ctx, io.Discard, source, "publish", disk, oldVersion, "--regions", source+","+target); err != nil {
			return err
		}
		if err := errors.Join(editFile(disk, updateLarge), s.publish(ctx, source, disk, newVersion)); err != nil {
			return err
		}
		r, err := s.replicate(ctx, newVersion, source, target)
		if err == nil {
			b.keepIn(pairs{}, current, "replicate an untrimmed update of 20 GB", r)
			b.AtMost("20 GB: data bytes relative to the programs", float64(r.Sent)/(largeSpans/programEvery*programBytes), 0.1, "")
		}
		return err
	})
}

// editFile closes the file after the edit, because publish refuses one that is open for writing.
func editFile(path string, edit func(*os.File) error) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(edit(f), f.Close())
}

// fillLarge writes data that compresses well, so that the stores stay small. A counter makes all chunks differ.
func fillLarge(f *os.File) error {
	const period = 48 << 10
	span := make([]byte, spanBytes)
	for n := range largeSpans {
		random := period
		if n%programEvery == 0 {
			random = programBytes
		}
		if _, err := io.ReadFull(disks.Stream(uint64(n)), span[:random]); err != nil {
			return err
		}
		for at := random; at < len(span); at += 4096 {
			copy(span[at:at+4096], span[at-period:])
			binary.BigEndian.PutUint32(span[at:], uint32(at))
		}
		if _, err := f.Write(span); err != nil {
			return err
		}
	}
	return nil
}

func updateLarge(f *os.File) (err error) {
	program := make([]byte, programBytes)
	_, err = f.Seek(0, io.SeekEnd)
	for n := int64(0); n < largeSpans && err == nil; n++ {
		_, err = f.WriteAt([]byte("a new time stamp"), n*spanBytes+spanBytes/2)
		if err != nil || n%programEvery != 0 {
			continue
		}
		if _, err := f.ReadAt(program, n*spanBytes); err != nil {
			return err
		}
		for at := 0; at < len(program); at += 1 << 20 {
			disks.Rebuild(program[at : at+patchedOfEach])
		}
		_, err = f.Write(program)
	}
	return err
}
