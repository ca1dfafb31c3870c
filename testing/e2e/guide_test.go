package e2e

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"loggia/testing/harness/fakeqemu"
)

// releasingPage is the one page of the guide that TestGuide leaves to another test, TestReleasing.
const releasingPage = "docs/guide/17-releasing.md"

// stopClusters ends the clusters that a script started in the background, however the script ends.
const stopClusters = "trap 'kill $(jobs -p); wait' EXIT\n"

// haveTools is set in the full tests, which may use curl, jq and openssl.
var haveTools bool

// TestGuide runs the commands of the guide in one shell, page after page, as a reader would. It is the longest test,
// so its shell starts before the test waits for its turn.
func TestGuide(t *testing.T) {
	finish := startGuide(t, fakeqemu.Install(t)+":"+os.Getenv("PATH"))
	t.Parallel()
	finish()
}

// startGuide takes the PATH, which decides what runs as QEMU. finish waits for the shell and checks what it did.
func startGuide(t *testing.T, path string) (finish func()) {
	pages, err := filepath.Glob("../../docs/guide/*.md")
	if err != nil {
		t.Fatal(err)
	}
	script := stopClusters
	for _, page := range pages {
		page = strings.TrimPrefix(page, "../../")
		commands, err := guideCommands(repositoryFile(t, page), haveTools)
		if err != nil {
			t.Fatalf("%s: %v", page, err)
		}
		if page != releasingPage {
			script += ": " + page + "\n" + commands // the trace of a failure shows the page
		}
	}
	script, vendorDisk := withLocalVendor(t, script)
	dir := t.TempDir()
	wait := startScript(t, user{environment(t.TempDir(), "PATH="+path)}, dir, script)
	return func() {
		wantTexts(t, wait(), "the firmware found nothing to boot", "the rollout halted with exit code 6", "failed on stable")
		for _, host := range []string{".", "berlin-2"} {
			same(t, filepath.Join(dir, host, "images", "debian-stable.raw"), filepath.Join(dir, "disk.raw"))
		}
		same(t, filepath.Join(dir, "berlin-3", "images", "ubuntu-vendor.raw"), vendorDisk)
	}
}

// TestReadme runs the commands of the README's terminals, which must print the lines that it shows, in that order.
func TestReadme(t *testing.T) {
	t.Parallel()
	script := stopClusters
	var shown []string
	for _, block := range regexp.MustCompile("(?ms)^```console\n(.*?)^```").FindAllStringSubmatch(repositoryFile(t, "README.md"), -1) {
		for line := range strings.Lines(block[1]) {
			command, isCommand := strings.CutPrefix(strings.TrimSpace(line), "$ ")
			switch {
			case strings.HasPrefix(command, "loggia dev "): // the first terminal
				script += command + " --port 0 >dev.log 2>&1 &\n" +
					"until grep -q 'for clients' dev.log; do kill -0 $!; sleep 0.1; done; cat dev.log\n"
			case isCommand:
				script += command + "\n"
			case command != "":
				shown = append(shown, command)
			}
		}
	}

	dir := t.TempDir()
	duration := regexp.MustCompile(` in [0-9.]+m?s`)
	printed := runScript(t, user{environment(t.TempDir(), "TMPDIR="+dir)}, dir, script)
	rest := duration.ReplaceAllString(printed, "")
	for _, line := range shown {
		var found bool
		if _, rest, found = strings.Cut(rest, "\n"+duration.ReplaceAllString(line, "")); !found {
			t.Fatalf("the README shows %q, but the commands print:\n%s", line, printed)
		}
	}
	same(t, filepath.Join(dir, "pulled.raw"), filepath.Join(dir, "disk.raw"))
}

// withLocalVendor points a script at a local imitation of Ubuntu's server. It also returns the disk that is served.
func withLocalVendor(t *testing.T, script string) (local, disk string) {
	const name = "noble-server-cloudimg-amd64.img"
	files := t.TempDir()
	disk = image(t, filepath.Join(files, name), 4, 1)
	writeIn(t, files, "SHA256SUMS", fmt.Sprintf("%x *%s\n", sha256.Sum256([]byte(loadText(t, disk))), name))
	vendor := httptest.NewServer(http.StripPrefix("/noble/current", http.FileServer(http.Dir(files))))
	t.Cleanup(vendor.Close)
	return strings.ReplaceAll(script, "https://cloud-images.ubuntu.com", vendor.URL), disk
}

var (
	// fencedBlock captures the comment on the line before a code block, the block's language and its content.
	fencedBlock = regexp.MustCompile("(?m)^(?: *<!-- (.*) -->\n)? *```(.*)\n((?s:.*?))^ *```$")
	otherBlock  = regexp.MustCompile("(?m)^\n(?: {4}|\t).*|^ *(?:```|~~~).*")
	commandLine = regexp.MustCompile(`(?m)^[ $]*loggia `)
)

// guideCommands returns the sh blocks of a page, except those that follow <!-- not run: REASON -->. Those that follow
// <!-- full tests only: REASON --> need tools. Commands in any other kind of block are an error.
func guideCommands(page string, tools bool) (string, error) {
	if block := otherBlock.FindString(fencedBlock.ReplaceAllString(page, "")); block != "" {
		return "", fmt.Errorf("put %q between ```sh and ```", block)
	}
	var commands strings.Builder
	for _, match := range fencedBlock.FindAllStringSubmatch(page, -1) {
		comment, language, code := match[1], match[2], match[3]
		mark, reason, _ := strings.Cut(comment, ": ")
		switch {
		case comment != "" && (reason == "" || mark != "not run" && mark != "full tests only"):
			return "", fmt.Errorf(`the comment %q must be "not run: REASON" or "full tests only: REASON"`, comment)
		case mark == "not run", mark == "full tests only" && !tools:
		case language == "sh":
			commands.WriteString(code)
		case language != "yaml" && language != "text", commandLine.MatchString(code):
			return "", fmt.Errorf("the block %q must be sh, or else yaml or text without commands", code)
		}
	}
	return commands.String(), nil
}

func TestGuideLeavesOutOnlyMarkedBlocks(t *testing.T) {
	const page = "```sh\na\n```\n\n<!-- not run: why -->\n```sh\nb\n```\n\n" +
		"<!-- full tests only: why -->\n```sh\nc\n```\n\n```yaml\nd:\n\n    e: f\n```\n"
	for tools, want := range map[bool]string{false: "a\n", true: "a\nc\n"} {
		if got, err := guideCommands(page, tools); got != want || err != nil {
			t.Errorf("tools %t: %q, %v; want %q", tools, got, err, want)
		}
	}
	for _, bad := range []string{
		"Run:\n\n    loggia status\n",
		"```\nls\n```\n",
		"```bash\nls\n```\n",
		"```text\n$ loggia status\n```\n",
		"```sh\nloggia status\n",
		"<!-- not run -->\n```sh\nls\n```\n",
		"<!-- skip: why -->\n```sh\nls\n```\n",
	} {
		if _, err := guideCommands(bad, true); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
