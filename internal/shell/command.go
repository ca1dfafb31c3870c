// Package shell runs scripts with the operating system's shell.
package shell

import "os/exec"

// Cmd is a script that is ready to start. Use Run, or Start and Wait, which also delete its temporary file.
type Cmd struct {
	*exec.Cmd
	cleanup func() // may be nil
}

// Run starts the script and waits for it.
func (c *Cmd) Run() error {
	if err := c.Start(); err != nil {
		return err
	}
	return c.Wait()
}

// Start starts the script.
func (c *Cmd) Start() error {
	err := c.Cmd.Start()
	if err != nil && c.cleanup != nil {
		c.cleanup()
	}
	return err
}

// Wait waits for the script to end.
func (c *Cmd) Wait() error {
	if c.cleanup != nil {
		defer c.cleanup()
	}
	return c.Cmd.Wait()
}
