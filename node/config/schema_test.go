package config

import (
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/internal/strictyaml"
)

const minimalFile = "data: /d\nregion: west\n"

func TestCommonSpellings(t *testing.T) {
	variables := map[string]string{"LOGGIA_SERVER_REGION": "east \r", "LOGGIA_SERVER_JOIN": "a:1, b:2,",
		"LOGGIA_SERVER_COLLECTION_GRACE": "1d ", "LOGGIA_SERVER_TOKEN_FILE": write(t, "\ufeffsecret\r\n")}
	o, err := Load(write(t, "\ufeff"+minimalFile+`checks: {period: &off 0, requests: *off, bytes: 10gb}
collection: {period: 30d, bytes: 10G}
stores:
- &first {name: a, kind: filesystem, path: /a, reserve: 10Gi}
- {<<: *first, name: b, path: /b}
`), func(name string) (string, bool) { v, ok := variables[name]; return v, ok }, nil)
	if err != nil {
		t.Fatal(err)
	}
	if o.Checks.Period != 0 || o.Checks.Requests != 0 || o.Checks.Bytes != 10e9 || o.Collection.Bytes != 10e9 ||
		o.Collection.Period != 720*time.Hour || o.Collection.Grace != 24*time.Hour || o.Stores[1].Reserve != 10<<30 ||
		o.Region != "east" || !slices.Equal(o.Cluster.Join, []string{"a:1", "b:2"}) {
		t.Errorf("got %+v", o)
	}
	if token, err := o.JoinToken(); token != "secret" || err != nil {
		t.Errorf("token = %q, %v", token, err)
	}
}

func TestReleasedSpellingsStillLoad(t *testing.T) {
	o, err := Load(write(t, minimalFile+`zone: !custom a
checks: !section {requests: 2.9, period: !time 40d}
hosts: !list [!name a.example]
stores: [{name: a, kind: filesystem, path: /a}]
`), none, nil)
	if err != nil || o.Zone != "a" || o.Checks.Requests != 2 || o.Checks.Period != 40*24*time.Hour ||
		!slices.Equal(o.Hosts, []string{"a.example"}) {
		t.Errorf("got %+v, %v", o, err)
	}
}

func TestErrorsNameKeyAndFix(t *testing.T) {
	for line, want := range map[string]string{
		"regoin: x":                    `line 3: unknown key "regoin"; did you mean "region"?`,
		"log-level: debug":             `did you mean "level" under "log"?`,
		"stores: [{bucket: b}]":        `stores[0]: unknown key "bucket"; did you mean "bucket" under "s3"?`,
		"stores: [{s3: {caFile: /c}}]": `did you mean "ca_file"?`,
		"log: {<<: {colorful: true}}":  "valid keys are format, level",
		"checks: {period: 30}":         `checks.period: "30": must be 0 or a duration with a unit`,
		"memory: {limit: lots}":        `memory.limit: "lots": must be a size`,
		"log:\n\tlevel: info":          "line 4 is indented with a tab",
		"zone:\u00a0a\nlog: {}":        "line 3 has a no-break space",
		"hosts: a.example":             "hosts: must be a list",
	} {
		if _, err := Load(write(t, minimalFile+line), none, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}

func TestChangedKeys(t *testing.T) {
	before, after := Defaults(), Defaults()
	before.Stores, after.Stores = []Store{{Name: "a"}}, []Store{{Name: "a", S3: S3{Bucket: "b"}}}
	after.Log.Level, after.Hosts = "debug", []string{"h"}
	if got := ChangedKeys(before, after); !slices.Equal(got, []string{"hosts", "log.level", "stores[0].s3.bucket"}) {
		t.Errorf("got %v", got)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("log: &a {<<: [*a, *a]}")
	f.Add("checks: {period: 30d, bytes: 1Gi}")
	f.Fuzz(func(t *testing.T, text string) {
		var o Options
		if _, err := strictyaml.DecodeLenient("", []byte(text), &o); err == nil && o.Checks.Bytes < 0 {
			t.Errorf("%q gives the size %d", text, o.Checks.Bytes)
		}
	})
}
