//go:build full

package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// awaitFeed returns a feed, as a region shows it, once all its versions have their digests.
func (c *cluster) awaitFeed(t *testing.T, region, name string) (f v1.Feed) {
	t.Helper()
	eventually(t, "the digests of feed "+name, func() error {
		if f = read[v1.Feed](t, c.at(region), "feed", "show", name); f.PendingVersions > 0 {
			return fmt.Errorf("%+v", f)
		}
		return nil
	})
	return f
}

// runRecipe runs shell commands in a new directory and returns it. $FILES and $SECRET are those of the feed.
func (c *cluster) runRecipe(t *testing.T, f v1.Feed, script string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-euxo", "pipefail", "-c", script)
	cmd.Dir = t.TempDir()
	cmd.Env = append(c.with("FILES="+f.FilesURL, "SECRET="+f.Secret, "HOME="+cmd.Dir).env, "CURL_CA_BUNDLE="+c.value("LOGGIA_CACERT"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return cmd.Dir
}

func TestFeedFilesWithCurlAndWget(t *testing.T) {
	t.Parallel()
	s, dir := startDev(t, "a,b"), t.TempDir()
	one, two, data := image(t, filepath.Join(dir, "one"), 8, 1), image(t, filepath.Join(dir, "two"), 8, 2), image(t, filepath.Join(dir, "data"), 4, 3)
	s.ok(t, "publish", one, "g/debian/1.0.0", "--regions", "a,b")
	s.ok(t, "channel", "set", "g/debian/stable", "1.0.0")
	s.fails(t, 2, []string{"--gallery"}, "feed", "create", "golden")
	s.fails(t, 2, []string{"--image"}, "feed", "create", "golden", "--gallery", "g", "--image", "")
	s.fails(t, 2, []string{"lower-case"}, "feed", "create", "Golden", "--gallery", "g")
	s.fails(t, 3, []string{"g/ubuntu"}, "feed", "create", "golden", "--gallery", "g", "--image", "ubuntu")
	s.ok(t, "feed", "create", "golden", "--gallery", "g")
	s.ok(t, "publish", two, "g/debian/2.0.0", "--regions", "a,b", "--data-disk", "0="+data)
	f := s.awaitFeed(t, "b", "golden")
	sameGuest := func(t *testing.T, qcow2, raw string) {
		t.Helper()
		if out, err := exec.CommandContext(t.Context(), "qemu-img", "compare", "-f", "qcow2", "-F", "raw", qcow2, raw).CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", qcow2, err, out)
		}
	}
	const download = `
		for file in SHA256SUMS SHA512SUMS debian-1.0.0.qcow2 debian-2.0.0.qcow2 debian.lun0-2.0.0.qcow2; do
			curl -fsS --compressed -u "feed:$SECRET" -O "$FILES/debian/$file"
		done
		sha256sum --strict -c SHA256SUMS
		sha512sum --strict -c SHA512SUMS`

	t.Run("curl", func(t *testing.T) {
		got := s.runRecipe(t, f, download+`
			curl -fsS -r 0-99999 -o resumed "$FILES/$SECRET/debian/debian-2.0.0.qcow2"
			curl -fsSL -C - -o resumed "$FILES/$SECRET/debian/debian-latest.qcow2"
			cmp resumed debian-2.0.0.qcow2
			curl -sS -X PUT -o /dev/null -w '%{http_code}' -u "feed:$SECRET" "$FILES/debian/" | grep 405`)
		sameGuest(t, filepath.Join(got, "debian-1.0.0.qcow2"), one)
		sameGuest(t, filepath.Join(got, "debian-2.0.0.qcow2"), two)
		sameGuest(t, filepath.Join(got, "debian.lun0-2.0.0.qcow2"), data)
	})
	t.Run("a moved channel", func(t *testing.T) {
		for _, step := range [][2]string{{"1.0.0", one}, {"2.0.0", two}} {
			s.ok(t, "channel", "set", "g/debian/stable", step[0])
			got := s.runRecipe(t, f, `
				curl -fsSL -u "feed:$LOGGIA_TOKEN" -O "$FILES/debian/debian-stable.qcow2"
				curl -fsS -u "feed:$SECRET" "$FILES/debian/debian-stable.qcow2.sha256" | sha256sum -c
				URL=https://feed:$SECRET@${FILES#https://}/debian/debian-stable.qcow2
				wget --ca-certificate "$LOGGIA_CACERT" -O wget.qcow2 "$URL"
				cmp wget.qcow2 debian-stable.qcow2
				wget --ca-certificate "$LOGGIA_CACERT" --spider -S "$URL" 2> probe
				grep "Content-Length: $(stat -c %s wget.qcow2)" probe
				grep 'filename="debian-`+step[0]+`.qcow2"' probe`)
			sameGuest(t, filepath.Join(got, "debian-stable.qcow2"), step[1])
		}
	})
	t.Run("dates and a rollback", func(t *testing.T) {
		got := s.runRecipe(t, f, `
			URL=$FILES/$SECRET/debian/debian-stable.raw
			update() {
				curl -fsSLR -z curl.raw -o curl.raw "$URL"
				curl -fsSL --etag-compare tag --etag-save tag -o etag.raw -w '%{http_code}\n' "$URL" >>statuses
				wget -nv -N --ca-certificate "$LOGGIA_CACERT" "$URL"
				for file in curl.raw etag.raw debian-stable.raw; do cmp $file "$1"; done
			}
			update `+two+`
			update `+two+`
			`+loggia+` channel rollback g/debian/stable
			until curl -fsS -w '%{redirect_url}' "$URL" | grep 1.0.0; do sleep 0.1; done # region b may lag
			update `+one+`
			for version in 1.0.0 latest; do
				curl -fsSI -H "Authorization: Bearer $LOGGIA_TOKEN" -o /dev/null -w '%header{last-modified}\n' \
					"$LOGGIA_ADDRESS/v1/galleries/g/images/debian/versions/$version/disks/os/content/disk.raw" | tail -c 4 >>statuses
			done`)
		if statuses := loadText(t, filepath.Join(got, "statuses")); statuses != "200\n304\n200\nGMT\n\n" {
			t.Errorf("statuses and ends of dates: %q", statuses)
		}
	})
	t.Run("rotation", func(t *testing.T) {
		old := f
		f = read[v1.Feed](t, s.at("b"), "feed", "rotate", "golden")
		s.wantDownload(t, old.FilesURL+"/"+old.Secret+"/debian/SHA256SUMS", 401, "password")
		if list := s.ok(t, "feed", "ls"); !strings.Contains(list, "2 ready") || strings.Contains(s.ok(t, "feed", "ls", "-o", "json"), f.Secret) {
			t.Errorf("feed list: %s", list)
		}
	})
	if strings.Contains(loadText(t, s.proc.log), "loggia-feed.") {
		t.Error("the server log has a feed's secret")
	}
}
