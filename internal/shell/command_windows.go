package shell

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"unicode"

	"golang.org/x/sys/windows"
)

// Command runs script with cmd.exe: one line as a command line, and several as a batch file. When ctx ends, its process
// tree is killed.
func Command(ctx context.Context, script string) *Cmd {
	cmd := Program(ctx, "cmd.exe")
	line := strings.TrimSpace(script)
	if strings.Contains(line, "\n") { // a command line ends at its first line break
		line = `"` + cmd.writeBatchFile(line) + `"`
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + `"`} // cmd.exe has its own quoting
	return cmd
}

// Program runs a program without a shell. When ctx ends, its process tree is killed.
func Program(ctx context.Context, program string, args ...string) *Cmd {
	cmd := &Cmd{Cmd: exec.CommandContext(ctx, program, args...)}
	cmd.Cancel = func() error {
		if exec.Command("taskkill", "/t", "/f", "/pid", strconv.Itoa(cmd.Process.Pid)).Run() != nil {
			return cmd.Process.Kill()
		}
		return nil
	}
	return cmd
}

// writeBatchFile returns the path of a temporary file that holds script. Start reports a failure.
func (c *Cmd) writeBatchFile(script string) string {
	f, err := os.CreateTemp("", "loggia-script-*.cmd")
	if err != nil {
		c.Err = errors.Join(c.Err, err)
		return ""
	}
	header := "@echo off\n"
	restore := func() {}
	if strings.ContainsFunc(script, func(r rune) bool { return r > unicode.MaxASCII }) {
		// cmd.exe reads a batch file in the code page of the console, which it shares with this process.
		// If there is no console, ver clears the error level.
		header, restore = header+"chcp 65001 >nul 2>&1 || ver >nul\n", saveCodePages()
	}
	c.cleanup = func() {
		restore()
		_ = os.Remove(f.Name())
	}
	_, err = f.WriteString(strings.NewReplacer("\r\n", "\r\n", "\n", "\r\n").Replace(header + script + "\n"))
	c.Err = errors.Join(c.Err, err, f.Close())
	return f.Name()
}

// saveCodePages returns a function that restores the console's code pages, if there is a console.
func saveCodePages() func() {
	input, inputErr := windows.GetConsoleCP()
	output, outputErr := windows.GetConsoleOutputCP()
	return func() {
		if inputErr == nil && outputErr == nil {
			_, _ = windows.SetConsoleCP(input), windows.SetConsoleOutputCP(output)
		}
	}
}
