package windows

import (
	"encoding/binary"
	"errors"
	"os"
	"strings"
	"testing"
	"unicode/utf16"
)

// platformScript is a command for the exec driver.
const platformScript = `@echo off
if %1==inspect if exist "%LOGGIA_ID%.copy" (echo installed) else (echo absent)
if %1==install copy /b "%LOGGIA_FILE%" "%LOGGIA_ID%.copy"
if %1==switch echo current=%LOGGIA_ID%;>current.txt
if %1==withdraw del "%LOGGIA_ID%.copy"
if %1==remove del "%LOGGIA_ID%.copy"
`

func TestAgent(t *testing.T) {
	c := newClient(t)
	older, newer := c.publishTwo("agent/os")
	c.write("platform.cmd", []byte(strings.ReplaceAll(platformScript, "\n", "\r\n")))
	config := string(c.run("host add windows --scope agent")) + `
state: state
images:
  - follow: agent/os/stable
    directory: {path: .}
  - follow: agent/os/stable
    keep: 1
    exec: {command: [cmd.exe, /d, /c, '.\platform.cmd']}
`
	// This is how PowerShell's > writes a file.
	encoded, err := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+strings.ReplaceAll(config, "\n", "\r\n"))))
	c.must(err)
	c.write("host.yaml", encoded)
	step := func(command, version string, disk []byte) {
		t.Helper()
		c.run(command)
		c.run("agent --config host.yaml --once")
		c.expectFile("os-stable.raw", disk)
		c.expectFile("os-"+version+".copy", disk)
		c.expectFile("current.txt", []byte("current=os-"+version+";\r\n"))
	}
	step("channel set agent/os/stable 1.0.0", "1.0.0", older)
	step("channel set agent/os/stable 1.1.0", "1.1.0", newer)
	step("version revoke agent/os/1.1.0 --reason broken", "1.0.0", older)
	for _, name := range []string{"os-1.1.0.raw", "os-1.1.0.copy"} {
		if _, err := os.Stat(c.path(name)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s after the revocation: %v", name, err)
		}
	}
	// The agent's list of its files must exist. Any other hidden file is a leftover.
	c.must(os.Remove(c.path(".os-stable.json")))
}
