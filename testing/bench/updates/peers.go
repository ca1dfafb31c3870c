package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
)

// listen opens a port in the source region, for the server of another tool.
func (s *site) listen(ctx context.Context) (net.Listener, error) {
	return s.cluster.Lab.Listen(ctx, source, "tcp", netip.AddrPortFrom(s.cluster.Lab.Addr(source, 0), 0).String())
}

// peerCommand returns a command of the client that uses no proxy, and keeps its temporary files in the site.
func (s *site) peerCommand(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := s.cluster.Lab.CommandContext(ctx, client, name, args...)
	cmd.SysProcAttr.Pdeathsig = 0 // the forking thread may exit; closing the network kills the command anyway
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "TMPDIR=" + s.dir}
	return cmd
}

// rsync updates the seed from an rsync daemon, which reads the new disk. It uses up the seed.
func (s *site) rsync(ctx context.Context) (cost, error) {
	seed, err := s.seed(ctx)
	config := fmt.Sprintf("use chroot = no\nreverse lookup = no\nuid = %d\ngid = %d\nlog file = %s\n[site]\npath = %s\n",
		os.Getuid(), os.Getgid(), s.path("rsyncd.log"), s.dir)
	if err := errors.Join(err, os.Rename(seed, s.output()), os.WriteFile(s.path("rsyncd.conf"), []byte(config), 0o600)); err != nil {
		return cost{}, err
	}
	listener, err := s.listen(ctx)
	if err != nil {
		return cost{}, err
	}
	defer listener.Close()

	c, err := s.measure(ctx, client, source, func() error {
		var daemon errgroup.Group
		daemon.Go(func() error { return s.serveRsync(ctx, listener) })
		url := fmt.Sprintf("rsync://%s/site/%s", listener.Addr(), filepath.Base(s.disk()))
		err := runCommand(s.peerCommand(ctx, "rsync", "-z", "--sparse", "--fsync", "--ignore-times", url, s.output()))
		_ = listener.Close() // ends serveRsync if the client never connected
		return errors.Join(err, daemon.Wait())
	})
	return c, errors.Join(err, s.checkOutput())
}

// serveRsync runs the daemon for one connection, as inetd does. It then does not fork, so all of its CPU time is counted.
func (s *site) serveRsync(ctx context.Context, listener net.Listener) error {
	conn, err := listener.Accept()
	if err != nil {
		return err
	}
	defer conn.Close()
	socket, err := conn.(*net.TCPConn).File()
	if err != nil {
		return err
	}
	defer socket.Close()
	daemon := exec.CommandContext(ctx, "rsync", "--daemon", "--config", s.path("rsyncd.conf"))
	daemon.Stdin, daemon.Stdout = socket, socket
	return daemon.Run()
}

// casync extracts the new disk from a web server, whose CPU time is not counted.
func (s *site) casync(ctx context.Context) (cost, error) {
	seed, seedErr := s.seed(ctx)
	dir, storeErr := s.casyncStore(ctx)
	if err := errors.Join(seedErr, storeErr); err != nil {
		return cost{}, err
	}
	listener, err := s.listen(ctx)
	if err != nil {
		return cost{}, err
	}
	server := &http.Server{Handler: http.FileServer(http.Dir(dir)), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }() // ends with Close
	defer server.Close()

	c, err := s.measure(ctx, client, source, func() error {
		url := fmt.Sprintf("http://%s/disk.caibx", listener.Addr())
		// casync crashes when it tries to clone a range above 2 GiB, and ext4 cannot clone anyway.
		if err := runCommand(s.peerCommand(ctx, "casync", "extract", "--reflink=no", "--seed="+seed, url, s.output())); err != nil {
			return err
		}
		return runCommand(exec.CommandContext(ctx, "sync", s.output()))
	})
	return c, errors.Join(err, s.checkOutput())
}

// casyncStore returns a directory with the index and the chunks of the new disk. Making it takes longer than any job, so
// it is kept beside the images.
func (s *site) casyncStore(ctx context.Context) (string, error) {
	key, err := s.update.key()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(s.images, "casync", s.update.name+"-"+key)
	index := filepath.Join(dir, "disk.caibx") // casync creates it last
	if _, err := os.Stat(index); err == nil {
		return dir, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	return dir, runCommand(exec.CommandContext(ctx, "casync", "make", index, s.disk()))
}
