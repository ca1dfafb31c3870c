package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestSectionsAreValidated(t *testing.T) {
	load := func(section string) (Options, error) {
		return Load(write(t, "data: /var/lib/loggia\nregion: a\ncluster: {bootstrap: true}\n"+section+"\n"), none, nil)
	}
	destinations := func(list string) string { return "activity: {destinations: [" + list + "]}" }
	vault := func(keys string) string { return "encryption: {vault: {" + keys + "}}" }
	const bucket = "endpoint: 'https://s3.test', bucket: b"
	for section, want := range map[string]string{ // the key that the error names, or "" for a valid section
		"backups: {s3: {" + bucket + "}}":                    "",
		"backups: {directory: /var/lib/loggia-backups}":      "",
		"backups: {directory: /var/lib/loggia/backups}":      "backups.directory",
		"backups: {directory: relative}":                     "backups.directory",
		"backups: {keep: 3}":                                 "either directory or s3",
		"backups: {s3: {bucket: b}}":                         "backups.s3",
		"backups: {s3: {" + bucket + ", quota: 1GiB}}":       "backups.s3.quota",
		"backups: {directory: /b, interval: 1ms}":            "backups.interval",
		"backups: {directory: /b, keep: -1}":                 "backups.keep",
		"encryption: {cache_ttl: 1ms}":                       "encryption.cache_ttl",
		vault("address: 'https://v.test', token_file: /t"):   "",
		vault("address: 'http://v.test', token_file: /t"):    "encryption.vault.address",
		vault("address: 'https://v.test'"):                   "encryption.vault.token_file",
		vault("address: 'https://v.test', key_prefix: ../a"): "encryption.vault.key_prefix",

		"backups: {s3: {" + bucket + ", sse: AES256}}":                                         "",
		"backups: {s3: {" + bucket + ", sse: yes}}":                                            "backups.s3: sse",
		"stores: [{kind: s3, s3: {" + bucket + ", sse_kms_key_id: alias/a}}]":                  "",
		"stores: [{kind: s3, s3: {" + bucket + ", sse: AES256, sse_kms_key_id: k}}]":           "stores[0].s3: sse_kms_key_id",
		"stores: [{kind: filesystem, path: /s, s3: {sse: AES256}}]":                            "kind s3",
		"imports: {accounts: {a: {url: 'https://a.test', s3: {" + bucket + ", sse: AES256}}}}": "only to writes",
		destinations("{name: a, s3: {" + bucket + ", sse: kms}}"):                              "[0].s3: sse",

		destinations("{name: a, file: /a, subscriptions: ['*']}, {name: b, s3: {" + bucket + "}}"): "",
		destinations("{name: a, webhook: {url: 'https://h.test', mode: structured}}"):              "",
		destinations("{name: a, file: /a}, {name: a, file: /b}"):                                   "[1].name",
		destinations("{name: a, file: /a, subscriptions: [prod]}"):                                 "[0].subscriptions",
		destinations("{name: a, file: relative}"):                                                  "[0].file",
		destinations("{name: a, s3: {bucket: b}}"):                                                 "[0].s3",
		destinations("{name: a, webhook: {url: 'https://u:p@h.test'}}"):                            "[0].webhook.url",
		destinations("{name: a, webhook: {url: 'https://h.test', url_file: /u}}"):                  "exactly one of url and url_file",
		destinations("{name: a, webhook: {mode: text}}"):                                           "exactly one of url and url_file",
		destinations("{name: a, webhook: {url_file: 'https://h.test'}}"):                           "[0].webhook.url_file",
		destinations("{name: a, webhook: {url: 'https://h.test', mode: binary}}"):                  "[0].webhook.mode",
		destinations("{name: a, file: /a, webhook: {url: 'https://h.test'}}"):                      "exactly one",
	} {
		if _, err := load(section); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", section, err, want)
		}
	}
	if o, err := load("backups: {directory: /b}"); err != nil || o.Backups.Interval != 6*time.Hour || o.Backups.Keep != 28 {
		t.Errorf("defaults: %+v, %v", o.Backups, err)
	}
}

func TestFlagsSetTheirOptions(t *testing.T) {
	o, err := Load("", none, map[string]string{"data": "/d", "region": "a", "zone": "2", "listen": "127.0.0.1:1",
		"advertise": "n.test:2", "gossip-listen": "127.0.0.1:3", "gossip-advertise": "n.test:4", "host": "a.test, b.test",
		"tls-cert-file": "/cert", "tls-key-file": "/key", "join": "p.test:5,q.test:6", "token-file": "/token", "rtt": "80ms"})
	got := fmt.Sprintln(o.Zone, o.Listen, o.Advertise, o.Gossip.Listen, o.Gossip.Advertise, o.Hosts, o.TLS.CertFile,
		o.TLS.KeyFile, o.Cluster.Join, o.Cluster.TokenFile, o.Cluster.RTT)
	const want = "2 127.0.0.1:1 n.test:2 127.0.0.1:3 n.test:4 [a.test b.test] /cert /key [p.test:5 q.test:6] /token 80ms\n"
	if err != nil || got != want {
		t.Errorf("got %s%v", got, err)
	}
}
