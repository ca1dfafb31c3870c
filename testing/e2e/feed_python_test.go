//go:build clients

package e2e

import (
	"path/filepath"
	"testing"

	"loggia/api/v1"
	"loggia/internal/digest"
)

// pythonDownload prints the SHA-256 of what each library gets with its default headers, streamed and whole.
const pythonDownload = `
import hashlib, sys, httpx, urllib3

url = sys.argv[1]
default = urllib3.make_headers(accept_encoding=True)  # what requests sends
assert "zstd" in default["accept-encoding"] and "zstd" in httpx.Client().headers["accept-encoding"]

def report(name, parts):
    print(name, hashlib.sha256(b"".join(parts)).hexdigest())

def open_with_urllib3():
    return urllib3.request("GET", url, headers=default, preload_content=False, timeout=300)

report("urllib3", [open_with_urllib3().read()])
report("urllib3-stream", open_with_urllib3().stream(1 << 16))
report("urllib3-undecoded", open_with_urllib3().stream(1 << 16, decode_content=False))  # as Ironic saves it
report("httpx", [httpx.get(url, follow_redirects=True, timeout=300).content])
with httpx.stream("GET", url, follow_redirects=True, timeout=300) as response:
    report("httpx-stream", response.iter_bytes())
`

func TestFeedClientsPython(t *testing.T) {
	c, dir := newFeedClients(t), t.TempDir()
	c.ok(t, "pull", "g/debian/1.0.0", "--format", "qcow2", "-o", filepath.Join(dir, "qcow2"))
	for name, download := range map[string]struct{ url, file string }{
		"feed":         {c.public.FilesURL + "/debian/debian-stable.qcow2", filepath.Join(dir, "qcow2")},
		"feed, raw":    {c.private.FilesURL + "/" + c.private.Secret + "/debian/debian-1.0.0.raw", c.disks["1.0.0"]},
		"download URL": {read[v1.DownloadURL](t, c.user, "url", "g/debian/1.0.0").URL, c.disks["1.0.0"]},
	} {
		t.Run(name, func(t *testing.T) {
			sum := " " + digest.Of([]byte(loadText(t, download.file))).String()
			want := "urllib3" + sum + "\nurllib3-stream" + sum + "\nurllib3-undecoded" + sum + "\nhttpx" + sum + "\nhttpx-stream" + sum
			if got := c.must(t, dir, "python", "-c", pythonDownload, download.url); got != want {
				t.Errorf("got:\n%s\nwant:\n%s", got, want)
			}
		})
	}
}
