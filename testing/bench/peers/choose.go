package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"

	"loggia/testing/harness/gotools"
)

// These tools are built from the Go module proxy. The others come from Debian or from PATH.
const (
	mcPackage     = "github.com/minio/mc@v0.0.0-20250313080218-cf909e1063a9"
	rclonePackage = "github.com/rclone/rclone@v1.76.0"
)

// installTools builds what the value of -tools needs. mc creates the buckets for all tools.
func installTools(ctx context.Context, names string) error {
	packages := []string{mcPackage}
	if names == "" || slices.Contains(strings.Split(names, ","), "rclone") {
		packages = append(packages, rclonePackage)
	}
	for _, pkg := range packages {
		if _, err := gotools.Install(ctx, pkg, os.Stdout); err != nil {
			return err
		}
	}
	return nil
}

// find puts the tools directory first in PATH, because mc is also the name of a file manager.
func find() error {
	dir, err := gotools.Dir()
	if err != nil {
		return err
	}
	return os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
}

// chooseTools selects the tools to run, and records why the others are excluded.
func (b *bench) chooseTools(ctx context.Context, names string) error {
	if err := find(); err != nil {
		return err
	}
	want := toolNames()
	if names != "" {
		want = strings.Split(names, ",")
	}
	b.Tools, b.Missing = map[string]string{}, map[string]string{}
	for _, name := range want {
		i := slices.IndexFunc(allTools, func(t tool) bool { return t.Name == name })
		if i < 0 {
			return fmt.Errorf("-tools: no tool %q; there are: %s", name, strings.Join(toolNames(), " "))
		}
		t := allTools[i]
		if why := t.unavailableReason(b.Store); why != "" {
			b.Missing[name] = why
			fmt.Printf("left out: %s: %s\n", name, why)
			continue
		}
		cmd := exec.CommandContext(ctx, "bash", "-c", t.version)
		cmd.Env = append(os.Environ(), "LOGGIA="+b.Loggia)
		out, err := cmd.CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s: its version: %w: %s", name, err, out)
		}
		for step, script := range t.supportChecks {
			cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", script)
			cmd.Env = append(os.Environ(), "LOGGIA="+b.Loggia)
			if cmd.Run() != nil {
				t.steps = maps.Clone(t.steps)
				delete(t.steps, step)
				b.Missing[name+" "+step] = "this build does not have it"
				b.jobs = slices.DeleteFunc(slices.Clone(b.jobs), func(j job) bool { return j.step == step && name == loggia })
			}
		}
		b.Tools[name] = strings.TrimSpace(string(out))
		b.tools = append(b.tools, t)
	}
	if b.Store != "filesystem" && errors.Is(haveProgram("mc"), exec.ErrNotFound) {
		return errors.New("mc makes the buckets of all and is not installed: run with -install first")
	}
	if len(b.tools) == 0 {
		return errors.New("no tool takes part")
	}
	return nil
}

func haveProgram(name string) error {
	_, err := exec.LookPath(name)
	return err
}

// unavailableReason returns the reason why a tool cannot run, if there is one.
func (t tool) unavailableReason(store string) string {
	if t.s3Only && store == "filesystem" {
		return "it copies to S3 only"
	}
	for _, p := range t.programs {
		if haveProgram(p) != nil {
			return p + " is not installed"
		}
	}
	return ""
}
