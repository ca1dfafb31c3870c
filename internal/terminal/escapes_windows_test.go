package terminal

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/windows"
)

func TestEnableEscapes(t *testing.T) {
	if os.Getenv("LOGGIA_OWN_CONSOLE") == "" { // go test may have no console
		child := exec.Command(os.Args[0], "-test.run=^TestEnableEscapes$")
		child.Env = append(os.Environ(), "LOGGIA_OWN_CONSOLE=1")
		child.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NO_WINDOW}
		if output, err := child.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, output)
		}
		return
	}
	for name, want := range map[string]bool{"CONOUT$": true, os.DevNull: false} {
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		got, mode := EnableEscapes(f), uint32(0)
		_ = windows.GetConsoleMode(windows.Handle(f.Fd()), &mode)
		if got != want || (mode&windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING != 0) != want {
			t.Errorf("%s: got %t and mode %#x", name, got, mode)
		}
	}
}
