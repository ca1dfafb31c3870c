package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"loggia/internal/backoff"
)

func (s *site) fillOverNBD(ctx context.Context) (cost, error) {
	return s.serveNBD(ctx, []string{"--fill"}, func(ctx context.Context, _, log string) error {
		return poll(ctx, func() bool {
			text, _ := os.ReadFile(log)
			return strings.Contains(string(text), "fully cached")
		})
	})
}

func (s *site) copyOverNBD(ctx context.Context) (cost, error) {
	c, err := s.serveNBD(ctx, nil, func(ctx context.Context, socket, _ string) error {
		return runCommand(exec.CommandContext(ctx, "nbdcopy", "nbd+unix:///?socket="+socket, s.output()))
	})
	return c, errors.Join(err, s.checkOutput())
}

// serveNBD measures loggia nbd with an empty cache, from its start until use has returned and the server has ended.
func (s *site) serveNBD(ctx context.Context, flags []string, use func(ctx context.Context, socket, log string) error) (cost, error) {
	dir, err := os.MkdirTemp(s.dir, "nbd")
	if err != nil {
		return cost{}, err
	}
	defer os.RemoveAll(dir)
	socket := dir + "/socket"
	log, err := os.Create(dir + "/log")
	if err != nil {
		return cost{}, err
	}
	defer log.Close()
	server := s.cluster.CLI(ctx, client, append([]string{"nbd", newVersion, "--socket", socket, "--cache", dir + "/cache"}, flags...)...)
	server.Stdout, server.Stderr = log, log

	c, err := s.measure(ctx, client, source, func() error {
		if err := server.Start(); err != nil {
			return err
		}
		running, stopped := context.WithCancel(ctx)
		exit := make(chan error, 1)
		go func() { // ends with the server
			defer stopped()
			exit <- server.Wait()
		}()
		err := poll(running, func() bool {
			_, err := os.Stat(socket)
			return err == nil
		})
		if err == nil {
			err = use(running, socket, log.Name())
		}
		return errors.Join(err, server.Process.Signal(syscall.SIGTERM), <-exit)
	})
	if err != nil {
		text, _ := os.ReadFile(log.Name())
		return c, fmt.Errorf("%w; loggia nbd wrote: %s", err, text)
	}
	return c, nil
}

func poll(ctx context.Context, done func() bool) error {
	for !done() {
		if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	return nil
}
