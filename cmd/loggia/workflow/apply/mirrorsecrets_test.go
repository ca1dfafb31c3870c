package apply

import (
	"errors"
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestMirrorURLsStaySecret(t *testing.T) {
	for url, shown := range map[string]string{
		"https://example.org/a.img?sig=hush": "a.img?REDACTED",
		"https://example.org/feeds/files/f/loggia-feed.00000000-0000-4000-8000-000000000001.hush/a/a.img": "/loggia-feed.REDACTED/a/a.img",
	} {
		c := newCluster(t)
		contains(t, describe(c.apply(debian(`mirror: {url: "`+url+`"}`), false)), shown, "!hush")
		exported := c.export()
		contains(t, exported, "# left out: the secrets in the URLs of mirror prod/debian", "!hush")
		c.apply(strings.Replace(exported, "mirror:\n", "mirror:\n          interval: 1h\n", 1), true)
		if m, err := c.Client.Mirror(t.Context(), "prod", "debian"); m.URL != url || m.IntervalSeconds != 3600 {
			t.Errorf("got %+v, %v", m, err)
		}
		c.refuses(strings.Replace(exported, "example.org", "example.com", 1), false, "declare the whole URL")
		contains(t, describe(newCluster(t).apply(exported, false)), "it is not created")

		row := c.Machine.View().Mirrors("")[0]
		path, _, _ := strings.Cut(url, "?")
		c.Apply(&command.MirrorReport{Image: row.Image, ETag: row.ETag, Error: "cannot read " + path}) // as 0.11.0 reports it
		reader := c.connect(c.As("", "Reader", gallery.RootScope), "")
		m, err := reader.Client.Mirror(t.Context(), "prod", "debian")
		c.Must(nil, err)
		contains(t, m.URL+" "+m.Error, shown, "cannot read", "!hush")
		if _, err := c.Client.PutMirror(t.Context(), "prod", "debian", m.MirrorSettings); !errors.Is(err, gallery.ErrInvalid) {
			t.Errorf("writing the redacted URL back: %v", err)
		}
	}
}
