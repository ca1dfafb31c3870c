package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// mode is how a build is made.
type mode string

const (
	rebuilt mode = "rebuilt"  // a new file system from the files
	inPlace mode = "in-place" // the previous file system, upgraded and trimmed
)

const (
	blockSize = 4096
	swapDays  = 10 // a small package is replaced with another this often
	// An upload changes these shares of a package's files, and in each of them one byte in changeStep.
	changedPrograms = 0.6
	changedOthers   = 0.1
	changeStep      = 2000
)

// builder makes the builds of an ext4 image. A package changes on the days on which Debian uploaded it, so a few change
// often and most seldom. The changes themselves are imitated.
type builder struct {
	options
	mode             mode
	dir              string
	installed, extra []*debianPackage
	random           *rand.Rand
	day              int
}

func newBuilder(ctx context.Context, o options, m mode, dir string) (b *builder, err error) {
	b = &builder{options: o, mode: m, dir: dir, random: rand.New(rand.NewPCG(1, 2))}
	b.installed, b.extra, err = choosePackages(ctx, int64(o.mib)<<20)
	return b, err
}

func (b *builder) disk() string { return filepath.Join(b.dir, "disk.raw") }

// next replaces the disk with the next build.
func (b *builder) next(ctx context.Context) error {
	tree := filepath.Join(b.dir, "tree")
	var err error
	switch {
	case b.day == 0:
		b.day++
		for _, p := range b.installed {
			err = errors.Join(err, b.install(tree, p))
		}
	case b.mode == inPlace:
		return b.upgradeDisk(ctx)
	default:
		err = b.upgrade(tree)
	}
	if err != nil {
		return err
	}

	if err := errors.Join(os.WriteFile(b.disk(), nil, 0o600), os.Truncate(b.disk(), int64(4*b.mib)<<20)); err != nil {
		return err
	}
	id := fmt.Sprintf("%08x-0000-4000-8000-%012x", b.random.Uint32(), b.day)
	return command(ctx, "/usr/sbin/mke2fs", "-q", "-F", "-t", "ext4", "-b", fmt.Sprint(blockSize), "-i", "16384",
		"-U", id, "-E", "hash_seed="+id, "-d", tree, b.disk())
}

func (b *builder) upgradeDisk(ctx context.Context) (err error) {
	mount := filepath.Join(b.dir, "mount")
	if err := os.MkdirAll(mount, 0o700); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // an interrupt must not leave the disk mounted
	if err := command(ctx, "mount", "-o", "loop,noatime", b.disk(), mount); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, command(ctx, "umount", mount)) }()
	if err := b.upgrade(mount); err != nil {
		return err
	}
	return errors.Join(command(ctx, "sync", "--file-system", mount), command(ctx, "/usr/sbin/fstrim", mount))
}

// upgrade applies the days until the next build to the files below root.
func (b *builder) upgrade(root string) (err error) {
	for range b.days {
		b.day++
		for _, p := range b.installed {
			if p.uploads[b.day%365] {
				err = errors.Join(err, b.upload(root, p))
			}
		}
		if b.day%swapDays == 0 {
			err = errors.Join(err, b.swap(root))
		}
	}
	return errors.Join(err,
		replaceFile(root+"/etc/machine-id", b.randomText(32)),
		replaceFile(root+"/var/log/build.log", b.randomText(60_000)),
		replaceFile(root+"/var/lib/dpkg/status", b.randomText(200_000)))
}

func (b *builder) install(root string, p *debianPackage) error {
	for _, path := range p.files {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := replaceFile(root+path, data); err != nil {
			return err
		}
	}
	return nil
}

// upload changes some files of a package and, as dpkg does, writes all of them again.
func (b *builder) upload(root string, p *debianPackage) error {
	for _, path := range p.files {
		data, err := os.ReadFile(root + path)
		if err != nil {
			return err
		}
		share := changedOthers
		if bytes.HasPrefix(data, []byte("\x7fELF")) {
			share = changedPrograms
		}
		if b.random.Float64() < share || isChangelog(path) {
			for at := changeStep / 2; at < len(data); at += changeStep {
				data[at] = byte(b.random.Uint32())
			}
			growth := b.random.IntN(len(data)/100 + 1)
			data = append(data, data[:growth]...)
		}
		if err := replaceFile(root+path, data); err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) swap(root string) error {
	small := slices.DeleteFunc(slices.Clone(b.installed), func(p *debianPackage) bool { return !p.isSmall(int64(b.mib) << 20) })
	if len(small) == 0 || len(b.extra) == 0 {
		return nil
	}
	removed, added := small[b.random.IntN(len(small))], b.extra[0]
	b.extra = b.extra[1:]
	b.installed[slices.Index(b.installed, removed)] = added
	for _, path := range removed.files {
		if err := os.RemoveAll(root + path); err != nil {
			return err
		}
	}
	return b.install(root, added)
}

func (b *builder) randomText(length int) []byte {
	text := make([]byte, length)
	for i := range text {
		text[i] = "0123456789abcdef"[b.random.IntN(16)]
	}
	return text
}

// replaceFile writes a new file, so that the data gets new blocks.
func replaceFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path+".dpkg-new", data, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".dpkg-new", path)
}

func command(ctx context.Context, name string, args ...string) error {
	if out, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}
