package agent

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

const everyStable = "g/*/stable"

func (h *host) Match(name string, _ []Image) (Image, error) {
	h.locked(func() { h.calls = append(h.calls, "match "+name) })
	return h.image("g/" + name + "/stable"), nil
}

// followAll replaces the host's entries with a pattern. The images i and j have a version.
func (h *host) followAll() {
	h.images = []Image{h.image(everyStable)}
	h.images[0].Matcher = h
	h.release("1.0.0")
	h.publish("g/j/1.0.0", "j")
	h.move("g/j/stable", "1.0.0")
}

func (c *fakeCluster) match(names ...string) {
	c.change(func() { c.matches = map[string][]string{everyStable: names} })
}

func (h *host) wantNames(followed, retired int) {
	h.t.Helper()
	if r := h.lastReport(); len(r.Images) != followed || len(r.RetiredImages) != retired {
		h.t.Fatalf("reported %+v, want %d followed and %d retired names", r, followed, retired)
	}
}

func TestPatternFollowsNamesAsTheyComeAndGo(t *testing.T) {
	test(t, func(h *host) {
		h.followAll()
		h.match("i")
		h.on("download j", hang)
		h.start()
		h.want("1.0.0*")
		for _, step := range []struct {
			names             []string
			noLeader          bool
			followed, retired int
		}{{[]string{"j"}, true, 2, 0}, {[]string{"j"}, false, 1, 1}, {[]string{"i", "j"}, false, 2, 0}, {[]string{"j"}, false, 1, 1}} {
			h.change(func() { h.noLeader = step.noLeader })
			h.match(step.names...)
			h.settle()
			h.wantNames(step.followed, step.retired)
			h.want("1.0.0*")
			h.wantCalls("download", 2) // i is kept, and j is not interrupted
		}
		h.revoke("1.0.0", "")
		h.settle()
		h.want("1.0.0(blocked)")
	})
}

func TestPatternRunsOnce(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0")
		h.followAll()
		h.match()
		h.onceFails("no image in this host's scope")
		h.wantNames(1, 1) // the error, and the entry that the pattern has replaced
		h.match("i", "j", "J", "", "../x", "-rf", "a b", "*", strings.Repeat("x", 81))
		before := h.count("match")
		h.onceFails("cannot follow the image")
		h.wantCalls("match", before+2)
		h.match("i", "j")
		h.images = append(h.images, h.image("g/j/stable"))
		h.once()
		h.wantNames(2, 0)
		h.wantCalls("match j", 0)
		h.want("1.0.0* j*")
	})
}

func TestPatternKeepsItsNamesAtTheLimitAndAfterARestart(t *testing.T) {
	test(t, func(h *host) {
		h.followAll()
		names := []string{"i"}
		for i := range v1.MaxReportImages - 1 {
			names = append(names, fmt.Sprint("b", i))
		}
		h.match(names...)
		h.onceFails("b0")
		h.match(append(names, "a")...)
		h.refuse(gallery.ErrUnavailable)
		h.start()
		h.wantCalls("match i", 2)
		h.refuse(nil)
		h.sleep(30 * time.Second)
		h.wantNames(v1.MaxReportImages, 0)
		if r := h.lastReport().Overflow; r == nil || !strings.Contains(r.Error, `"a": a host follows at most 32`) {
			h.t.Fatalf("overflow: %+v", r)
		}
	})
}
