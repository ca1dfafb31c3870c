package windows

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"strings"
	"testing"
)

const exitConflict = 5

func TestFollowAChannel(t *testing.T) {
	c := newClient(t)
	older, newer := c.publishTwo("follow/os")
	c.run("channel set follow/os/stable 1.0.0")

	log, err := os.Create(c.path("follow.log"))
	c.must(err)
	defer log.Close()
	follower := c.command("pull", "follow/os/stable", "-o", "disk.raw", "--follow", "--interval", "1s",
		"--exec", "set VERSION=%LOGGIA_VERSION%\necho hook for %VERSION%")
	follower.Stdout, follower.Stderr = log, log
	c.must(follower.Start())
	defer follower.Wait()
	defer follower.Process.Kill()
	hooks := 0
	expect := func(version string, disk []byte) {
		t.Helper()
		hooks++
		c.awaitLog("follow.log", "the hook of version "+version, func(text string) bool {
			runs := strings.Split(text, "hook for ")
			return len(runs) == hooks+1 && strings.HasPrefix(runs[hooks], version)
		})
		c.expectFile("disk.raw", disk)
	}
	expect("1.0.0", older)

	// A program that has the disk open delays the update.
	user, err := os.Open(c.path("disk.raw"))
	c.must(err)
	c.run("channel set follow/os/stable 1.1.0")
	c.awaitLog("follow.log", "a warning", func(text string) bool { return strings.Contains(text, "close the programs") })
	c.expectFile("disk.raw", older)
	c.must(user.Close())
	expect("1.1.0", newer)

	c.run("channel rollback follow/os/stable")
	expect("1.0.0", older)
	c.run("channel set follow/os/stable 1.1.0")
	expect("1.1.0", newer)
	c.run("version revoke follow/os/1.1.0 --reason broken")
	expect("1.0.0", older)
	c.awaitLog(".disk.raw.follow", "the end of the hook", func(text string) bool { return strings.Contains(text, `"hookDone":true`) })
	if _, message := c.exits(exitConflict, "pull", "follow/os/1.1.0", "-o", "revoked.raw"); !strings.Contains(message, "broken") {
		t.Errorf("the pull of a revoked version printed %q", message)
	}
}

func TestSeeds(t *testing.T) {
	c := newClient(t)
	older, newer := c.publishTwo("seeds/os")
	c.write("unknown.raw", older) // not in the cache of chunk lists
	c.run("pull seeds/os/1.1.0 --seed unknown.raw -o disk.raw")
	c.expectFile("disk.raw", newer)
	c.run("pull seeds/os/1.0.0 --seed disk.raw -o disk.raw")
	c.expectFile("disk.raw", older)

	c.run("bundle create seeds/os/1.1.0 --base seeds/os/1.0.0 -o update.bundle")
	c.run("bundle extract update.bundle --seed disk.raw -o disk.raw")
	c.expectFile("disk.raw", newer)

	for _, format := range []string{"qcow2", "qcow2 --compress", "vhd", "vhdx", "vmdk"} {
		c.run("pull seeds/os/1.0.0 -o image --format " + format)
		c.run("pull seeds/os/1.1.0 -o image --seed image --format " + format)
		c.run("verify image seeds/os/1.1.0")
	}
}

func TestPipes(t *testing.T) {
	c := newClient(t)
	older, newer := c.publishTwo("pipes/os")
	if !bytes.Equal(c.run("pull pipes/os/1.0.0 -o -"), older) || !bytes.Equal(c.run("pull pipes/os/1.1.0 --seed older.raw -o -"), newer) {
		t.Error("standard output is not the disk")
	}
	var packed bytes.Buffer
	zipper := gzip.NewWriter(&packed)
	_, err := zipper.Write(c.run("pull pipes/os/1.0.0 --format vhdx -o -"))
	c.must(errors.Join(err, zipper.Close()))
	publish := c.command("publish", "-", "pipes/copy/1.0.0")
	publish.Stdin = &packed
	if output, err := publish.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	c.run("verify older.raw pipes/copy/1.0.0")

	// A reader that goes away leaves no disk in the temporary directory either.
	pull := c.command("pull", "pipes/os/1.0.0", "--format", "vhdx", "-o", "-")
	stdout, err := pull.StdoutPipe()
	c.must(errors.Join(err, pull.Start()))
	_, err = stdout.Read(make([]byte, 1))
	c.must(errors.Join(err, stdout.Close()))
	if pull.Wait() == nil {
		t.Error("a pull into a closed pipe succeeded")
	}
}

func TestApplication(t *testing.T) {
	c := newClient(t)
	c.env = append(c.env, "LOGGIA_APP_DIR="+c.path("apps"), "TARGET="+c.path("installed.txt"))
	publish := func(version, install string) {
		c.write("package.txt", []byte(version))
		c.exits(0, "app", "publish", "package.txt", "apps/agent/"+version, "--os-type", "Windows",
			"--package-file-name", "agent.txt", "--install", install, "--remove", `del "%TARGET%"`)
	}
	const install = "set SOURCE=agent.txt\nif not exist %SOURCE% exit /b 1\ncopy /b %SOURCE% \"%TARGET%\"\n"
	publish("1.0.0", install)
	c.run("app install apps/agent/latest")
	c.expectFile("installed.txt", []byte("1.0.0"))

	publish("1.1.0", "echo first line\necho second line\nexit /b 42")
	if _, message := c.exits(42, "app", "update", "apps/agent/latest"); !strings.Contains(message, "second line") {
		t.Errorf("a failed script printed %q", message)
	}
	publish("1.2.0", install)
	c.run("app update apps/agent/latest")
	c.expectFile("installed.txt", []byte("1.2.0"))

	c.run("app remove apps/agent")
	if _, err := os.Stat(c.path("installed.txt")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("after the removal: %v", err)
	}
}
