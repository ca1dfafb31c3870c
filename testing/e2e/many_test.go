package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"loggia/api/v1"
)

func TestListsAndUntrustedText(t *testing.T) {
	t.Parallel()
	const versions = 205 // more than one ARM page
	c := startDev(t, "a")
	a, base, token := newARM(t, c, "a"), c.address("a"), c.vars["LOGGIA_TOKEN"]
	file := image(t, filepath.Join(t.TempDir(), "raw"), 1, 3)
	c.ok(t, "publish", file, "g/i/1.0.0")
	c.ok(t, "publish", file, "other/j/1.0.0")
	id := read[v1.Gallery](t, c.user, "gallery", "show", "g").ID
	source := `{"location":"a","properties":{"storageProfile":{"source":{"id":"` + id + `/images/i/versions/1.0.0"}}}}`
	for n := 1; n < versions; n++ {
		a.want(http.StatusCreated, "", "PUT", fmt.Sprint(id, "/images/i/versions/1.0.", n), source)
	}

	t.Run("status", func(t *testing.T) {
		if text := c.ok(t, "status"); !strings.Contains(text, "206 healthy, 0 unhealthy") || strings.Contains(text, "g/i/") {
			t.Errorf("the table does not summarize:\n%.1000s", text)
		}
		for flags, want := range map[string]int{
			"": versions + 1, "--versions none": 0, "--versions unhealthy": 0, "--gallery OTHER": 1, "--image i --region a": versions,
			"--state failed": 0, "--state Completed --limit 7": 7,
		} {
			if got := read[v1.Status](t, c.user, strings.Fields("status "+flags)...).Versions; len(got) != want {
				t.Errorf("status %s: %d versions, want %d", flags, len(got), want)
			}
		}
		first := read[v1.Status](t, c.user, "status", "--gallery", "g", "--limit", "200")
		rest := read[v1.Status](t, c.user, "status", "--gallery", "g", "--limit", "5", "--after", first.Next)
		if first.Summary.Healthy != versions || len(rest.Versions) != 5 || rest.Versions[0].Name != "1.0.200" || rest.Next != "" {
			t.Errorf("summary %+v, last page %+v, next %q", first.Summary, rest.Versions, rest.Next)
		}
		for _, flag := range []string{"--versions", "--state", "--region", "--after", "--limit"} {
			c.fails(t, 2, []string{flag}, "status", flag+"=-1")
		}
	})

	t.Run("a deletion between ARM pages skips nothing", func(t *testing.T) {
		a := a.on(t)
		subscription, _, _ := strings.Cut(id, "/resourceGroups/")
		first := a.want(http.StatusOK, "", "GET", subscription+"/resources?api-version=2021-04-01", nil)
		c.ok(t, "version", "delete", "g/i/1.0.5")
		second := a.want(http.StatusOK, "", "GET", first.at("nextLink").(string), nil)
		var got []string
		for _, r := range slices.Concat(first.at("value").([]any), second.at("value").([]any)) {
			got = append(got, r.(map[string]any)["name"].(string))
		}
		want := []string{"g", "g/i"}
		for n := range versions {
			want = append(want, fmt.Sprint("g/i/1.0.", n))
		}
		if want = append(want, "other", "other/j", "other/j/1.0.0"); !slices.Equal(got, want) {
			t.Errorf("got %v", got)
		}
	})

	t.Run("ARM pages of versions and snapshots", func(t *testing.T) {
		a := a.on(t)
		subscription, _, _ := strings.Cut(id, "/resourceGroups/")
		disk := read[v1.Version](t, c.user, "version", "show", "g/i/1.0.0").Disks[0].Disk
		for group, count := range map[string]int{"x": 200, "x-y": 3} { // "x-y/" sorts before "x/"
			a.want(http.StatusCreated, "", "PUT", subscription+"/resourceGroups/"+group+"?api-version=2021-04-01", `{"location":"a"}`)
			for n := range count {
				got := c.sendRequest(t, "PUT", fmt.Sprint(base, "/v1/groups/", group, "/snapshots/s", n), token, []byte(`{"disk":"`+disk+`"}`))
				if got.status/100 != 2 {
					t.Fatal(got.status, got.body)
				}
			}
		}
		left := read[v1.Status](t, c.user, "status", "--gallery", "g").Summary.Healthy
		for path, want := range map[string]int{
			id + "/images/i/versions": left,
			subscription + "/providers/Microsoft.Compute/snapshots?api-version=2023-04-02": 203,
			subscription + "/resources?api-version=2021-04-01":                             5 + left + 203,
		} {
			got := 0
			for link := path; link != "" && got <= want; {
				page := a.want(http.StatusOK, "", "GET", link, nil)
				got += len(page.at("value").([]any))
				link, _ = page.at("nextLink").(string)
			}
			if got != want {
				t.Errorf("%s: %d items, want %d", path, got, want)
			}
		}
	})

	t.Run("control characters", func(t *testing.T) {
		const text = "x\x1b[2J\nforged\u009b\x7f"
		c.ok(t, "gallery", "create", "text", "--description", text)
		for _, format := range []string{"table", "json", "yaml"} {
			out := c.ok(t, "gallery", "list", "--output", format)
			if strings.ContainsAny(out, "\x1b\u009b\x7f") || strings.Contains(out, "\nforged") || !strings.Contains(out, "forged") {
				t.Errorf("%s: %q", format, out)
			}
		}
		if got := read[v1.Gallery](t, c.user, "gallery", "show", "text").Description; got != text {
			t.Errorf("JSON has %q", got)
		}
		c.fails(t, 8, []string{`\x1b[2J`}, "publish", "missing\x1b[2J", "g/i/2.0.0")
	})

	t.Run("oversize input", func(t *testing.T) {
		key := strings.Repeat("k", 200_000)
		for _, path := range []string{"/v1/galleries/g", id + "?api-version=" + armVersion} {
			for body, want := range map[string]int{
				`{"` + key + `":1,"location":1}`:                http.StatusBadRequest,
				`{"location":"a","tags":{"` + key + `":"v"}}`:   http.StatusBadRequest,
				`{"location":"` + strings.Repeat(key, 6) + `"}`: http.StatusRequestEntityTooLarge,
				`{"location":"a"}` + strings.Repeat(" ", 1<<20): http.StatusRequestEntityTooLarge,
			} {
				if got := c.sendRequest(t, "PUT", base+path, token, []byte(body)); got.status != want || len(got.body) > 4096 {
					t.Errorf("%s with %.30s: status %d, want %d; %d bytes: %.200s", path, body, got.status, want, len(got.body), got.body)
				}
			}
		}
	})
}
