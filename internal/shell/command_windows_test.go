package shell

import (
	"bufio"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// useTempDir sets a temporary directory whose name needs quoting, and checks that it is empty after the test.
func useTempDir(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "two words")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMP", dir)
	t.Cleanup(func() {
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("%s remains", left[0].Name())
		}
	})
}

func TestScripts(t *testing.T) {
	useTempDir(t)
	for _, test := range []struct {
		script, output string
		code           int
	}{
		{`echo "a b"& exit 3`, `"a b"`, 3},
		{"for %i in (a b) do @echo %i\n", "a b", 0},
		{"echo a\necho b", "a b", 0},
		{"set X=a\r\necho %X%\r\nexit /b 7\r\necho b", "a", 7},
		{"goto end\necho a\n:end\nfor %%i in (b c) do (\n  echo %%i\n)", "b c", 0},
		{"echo a\ncmd /c exit 5", "a", 5},
	} {
		var output strings.Builder
		cmd := Command(t.Context(), test.script)
		cmd.Stdout, cmd.Stderr = &output, &output
		err := cmd.Run()
		if got := strings.Join(strings.Fields(output.String()), " "); got != test.output || cmd.ProcessState.ExitCode() != test.code {
			t.Errorf("%q printed %q and ended with %v; want %q and code %d", test.script, got, err, test.output, test.code)
		}
	}
}

func TestCancelKillsChildren(t *testing.T) {
	useTempDir(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := Command(ctx, "rem the child waits for input\ncmd /c \"echo started& set /p line=\"")
	if _, err := cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		_, err = bufio.NewReader(output).ReadString('\n')
	}
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	_, _ = io.Copy(io.Discard, output) // ends when no process holds the pipe
	if cmd.Wait() == nil {
		t.Error("a killed script succeeded")
	}
}

// Wine's cmd.exe ignores the code page, so this test reads the file instead of checking the script's effect.
func TestBatchFileIsUTF8(t *testing.T) {
	useTempDir(t)
	cmd := Command(t.Context(), "echo a\r\necho größe\n")
	files, _ := filepath.Glob(filepath.Join(os.TempDir(), "*.cmd"))
	if len(files) != 1 {
		t.Fatalf("batch files: %q", files)
	}
	const want = "@echo off\r\nchcp 65001 >nul 2>&1 || ver >nul\r\necho a\r\necho größe\r\n"
	if got, _ := os.ReadFile(files[0]); string(got) != want {
		t.Errorf("the batch file holds %q", got)
	}
	if err := cmd.Run(); err != nil {
		t.Error(err)
	}
}
