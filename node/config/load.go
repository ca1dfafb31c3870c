// Package config resolves the options of a node from flags, environment variables and a file.
package config

import (
	"fmt"
	"io"
	"math"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"loggia/internal/strictyaml"
	"loggia/internal/textinput"
)

// maxFile limits the size of a configuration file, in bytes.
const maxFile = 1 << 20

// Setting is an option that can be set by a flag or an environment variable.
type Setting struct {
	Flag string // --flag; the environment's name is LOGGIA_SERVER_FLAG with underscores
	Help string
	set  func(*Options, string) error
}

// Env returns the name of the setting's environment variable.
func (s Setting) Env() string {
	return "LOGGIA_SERVER_" + strings.ToUpper(strings.ReplaceAll(s.Flag, "-", "_"))
}

// Settings lists all settings, in the order of the help text.
func Settings() []Setting {
	text := func(f func(*Options) *string) func(*Options, string) error {
		return func(o *Options, v string) error { *f(o) = v; return nil }
	}
	choice := func(f func(*Options) *string) func(*Options, string) error {
		return func(o *Options, v string) error { *f(o) = strings.ToLower(v); return nil }
	}
	return []Setting{
		{"data", "data directory of the node", text(func(o *Options) *string { return &o.Data })},
		{"region", "the node's region", text(func(o *Options) *string { return &o.Region })},
		{"zone", "failure domain inside the region", text(func(o *Options) *string { return &o.Zone })},
		{"listen", "host:port for API and cluster traffic (TLS)", text(func(o *Options) *string { return &o.Listen })},
		{"advertise", "host:port advertised to other nodes", text(func(o *Options) *string { return &o.Advertise })},
		{"host", "additional names or IPs for the node's certificate, comma separated", func(o *Options, v string) error {
			o.Hosts = textinput.List(v)
			return nil
		}},
		{"tls-cert-file", "your own certificate chain for API clients, PEM", text(func(o *Options) *string { return &o.TLS.CertFile })},
		{"tls-key-file", "key of --tls-cert-file, PEM", text(func(o *Options) *string { return &o.TLS.KeyFile })},
		{"gossip-listen", "host:port for gossip", text(func(o *Options) *string { return &o.Gossip.Listen })},
		{"gossip-advertise", "gossip host:port advertised to other nodes", text(func(o *Options) *string { return &o.Gossip.Advertise })},
		{"bootstrap", "bootstrap a new cluster with this node (true or false)", func(o *Options, v string) (err error) {
			o.Cluster.Bootstrap, err = textinput.ParseBool(v)
			return err
		}},
		{"join", "host:port of nodes to join through, comma separated", func(o *Options, v string) error {
			o.Cluster.Join = textinput.List(v)
			return nil
		}},
		{"token", "the join token", text(func(o *Options) *string { return &o.Cluster.Token })},
		{"token-file", "file that contains the join token", text(func(o *Options) *string { return &o.Cluster.TokenFile })},
		{"rtt", "highest round-trip latency between voters", func(o *Options, v string) (err error) {
			o.Cluster.RTT, err = textinput.ParseDuration(v)
			return err
		}},
		{"hold-version", "keep the cluster at this cluster version, to allow a rollback", func(o *Options, v string) (err error) {
			if o.Cluster.HoldVersion, err = strconv.Atoi(v); err != nil {
				return fmt.Errorf("%.64q: must be a cluster version, such as 9; `loggia status` shows it", v)
			}
			return nil
		}},
		{"store-path", "directory of a filesystem store named main", func(o *Options, v string) error {
			o.Stores = append(o.Stores, Store{Name: "main", Kind: "filesystem", Path: v, Zone: o.Zone})
			return nil
		}},
		{"memory-limit", "memory limit of the process", func(o *Options, v string) (err error) {
			o.Memory.Limit, err = ParseBytes(v)
			return err
		}},
		{"memory-read-cache", "size of the cache that concurrent readers share; 0 turns it off", func(o *Options, v string) (err error) {
			o.Memory.ReadCache, err = ParseBytes(v)
			return err
		}},
		{"memory-buffers", "size of the buffer pool shared by all transfers", func(o *Options, v string) (err error) {
			o.Memory.Buffers, err = ParseBytes(v)
			return err
		}},
		{"api-url", "public URL of the cluster", text(func(o *Options) *string { return &o.API.URL })},
		{"trusted-proxies", "IPs or networks of proxies that report the client's address, comma separated",
			func(o *Options, v string) error {
				o.TrustedProxies = textinput.List(v)
				return nil
			}},
		{"collection-period", "interval between garbage collection runs", func(o *Options, v string) (err error) {
			o.Collection.Period, err = textinput.ParseDuration(v)
			return err
		}},
		{"collection-grace", "grace period between marking garbage and deleting it", func(o *Options, v string) (err error) {
			o.Collection.Grace, err = textinput.ParseDuration(v)
			return err
		}},
		{"checks-period", "period in which the scrub verifies every pack (0: never)", func(o *Options, v string) (err error) {
			o.Checks.Period, err = textinput.ParseDuration(v)
			return err
		}},
		{"checks-quick", "interval between scrub passes, which check that every object exists with the right size",
			func(o *Options, v string) (err error) {
				o.Checks.Quick, err = textinput.ParseDuration(v)
				return err
			}},
		{"deltas-mode", "delta compression on the wire: auto (on slow links), always or never",
			choice(func(o *Options) *string { return &o.Deltas.Mode })},
		{"log-level", "log level: debug, info, warn or error", choice(func(o *Options) *string { return &o.Log.Level })},
		{"log-format", "log format: text or json", choice(func(o *Options) *string { return &o.Log.Format })},
		{"debug-listen", "pprof listener: unix:/PATH or a loopback IP:PORT", text(func(o *Options) *string { return &o.Debug.Listen })},
	}
}

// Load resolves the options. The order of precedence is flags, environment, file, defaults. file may be empty. flags
// holds only the flags that the user has set.
func Load(file string, env func(string) (string, bool), flags map[string]string) (Options, error) {
	o, _, err := LoadWithWarnings(file, env, flags)
	return o, err
}

// LoadWithWarnings is like Load, and also reports values in the file that may not mean what their author expects.
func LoadWithWarnings(file string, env func(string) (string, bool), flags map[string]string) (_ Options, warnings []string, err error) {
	const unset = math.MinInt64
	o := Defaults()
	o.Memory.Limit = unset
	o.Memory.Buffers = unset
	if file != "" {
		if warnings, err = o.read(file); err != nil {
			return Options{}, nil, err
		}
	}

	for _, s := range Settings() {
		v := ""
		from := ""
		if e, ok := env(s.Env()); ok {
			v, from = e, s.Env()
		}
		if f, ok := flags[s.Flag]; ok {
			v = f
			from = "--" + s.Flag
		}
		if from == "" {
			continue
		}
		if err := s.set(&o, textinput.Trim(v)); err != nil {
			return Options{}, warnings, fmt.Errorf("%s: %w", from, err)
		}
	}

	o.Memory.limitGiven = o.Memory.Limit != unset
	if !o.Memory.limitGiven {
		o.Memory.Limit = Defaults().Memory.Limit
	}
	o.Memory.buffersGiven = o.Memory.Buffers != unset
	if !o.Memory.buffersGiven {
		o.Memory.Buffers = Defaults().Memory.Buffers
	}

	o.complete()
	if err := o.Validate(); err != nil {
		return Options{}, warnings, err
	}
	return o, warnings, nil
}

// read decodes the file strictly: an unknown key is an error.
func (o *Options) read(file string) (warnings []string, _ error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return nil, fmt.Errorf("configuration %s: %w", file, err)
	}
	if len(b) > maxFile {
		return nil, fmt.Errorf("configuration %s: larger than %d bytes", file, maxFile)
	}
	root, err := strictyaml.DecodeLenient("", b, o)
	if err != nil {
		return nil, fmt.Errorf("configuration %s: %w", file, err)
	}
	var given Options // without the defaults
	if _, err := strictyaml.DecodeLenient("", b, &given); err != nil {
		return nil, fmt.Errorf("configuration %s: %w", file, err)
	}
	o.Collection.defragmentGiven = given.Collection.Defragment
	for _, warning := range root.Warnings() {
		warnings = append(warnings, "configuration "+file+": "+warning)
	}
	o.Backups.encryptionIsBlank = o.Backups.Enabled() && root.At("backups", "encryption").Blank()
	return warnings, nil
}

// ChangedKeys returns the sorted keys whose values differ, such as "log.level" or "stores[0].s3.bucket".
func ChangedKeys(before, after Options) []string {
	keys := changedKeys(reflect.ValueOf(before), reflect.ValueOf(after), "")
	if before.Collection.defragmentGiven != after.Collection.defragmentGiven {
		keys = append(keys, "collection.defragment")
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func changedKeys(before, after reflect.Value, path string) (keys []string) {
	switch {
	case before.Kind() == reflect.Struct:
		for key, field := range strictyaml.Fields(before.Type()) {
			changed := changedKeys(before.FieldByIndex(field.Index), after.FieldByIndex(field.Index), joinKey(path, key))
			keys = append(keys, changed...)
		}
	case before.Kind() == reflect.Slice && before.Len() == after.Len():
		for i := range before.Len() {
			keys = append(keys, changedKeys(before.Index(i), after.Index(i), fmt.Sprintf("%s[%d]", path, i))...)
		}
	case !reflect.DeepEqual(before.Interface(), after.Interface()):
		keys = append(keys, path)
	}
	return keys
}

func joinKey(path, key string) string { return strings.TrimPrefix(path+"."+key, ".") }
