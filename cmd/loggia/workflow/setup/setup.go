// Package setup writes the configuration of a new node.
package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"loggia/cmd/loggia/workflow/contexts"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/clierr"
	"loggia/internal/textinput"
	"loggia/node"
	"loggia/node/config"
	"loggia/node/member"
)

// The paths that the packaged systemd unit uses.
const (
	SystemConfig = "/etc/loggia/loggia.yaml"
	SystemData   = "/var/lib/loggia"
	SystemStore  = "/var/lib/loggia-store"
)

// Options are the flags of loggia init.
type Options struct {
	Region, Zone, Advertise    string
	GossipPort                 uint16
	Hosts, Join                []string
	Token, TokenFile           string
	Dir, File, Data, StorePath string
	S3                         config.S3
	Witness, Force             bool
}

// Run validates the options and writes the configuration. It returns them with defaults, absolute paths and ports.
func Run(ctx context.Context, o Options) (Options, error) {
	o.Join = slices.Clone(o.Join)
	if err := errors.Join(o.checkWitness(), o.checkPlainHTTP(), o.resolvePaths(), o.resolveToken(), o.resolveAddresses(ctx)); err != nil {
		return o, clierr.Usagef("%w", err)
	}
	return o, o.write()
}

func (o *Options) usesS3() bool { return o.S3 != config.S3{} }

func (o *Options) checkWitness() error {
	switch {
	case o.Witness && (o.usesS3() || o.StorePath != ""):
		return errors.New("--witness: a witness has no store; leave out --store-path and the --s3 flags")
	case o.Witness && len(o.Join) == 0:
		return errors.New(`--witness needs --join, and a token from "loggia members join-token --seat witness"`)
	}
	return nil
}

func (o *Options) checkPlainHTTP() error {
	switch plain := strings.HasPrefix(strings.ToLower(o.S3.Endpoint), "http://"); {
	case plain && !o.S3.Insecure:
		return errors.New("--s3-endpoint: others can read and change traffic over plain HTTP; use https, or pass --s3-insecure")
	case !plain && o.S3.Insecure:
		return errors.New("--s3-insecure only allows an http:// endpoint; for a private CA, use --s3-ca-file")
	}
	return nil
}

func (o *Options) resolvePaths() (err error) {
	if o.usesS3() && (o.StorePath != "" || o.S3.Endpoint == "" || o.S3.Bucket == "" || o.S3.CredentialsFile == "") {
		return errors.New("an S3 store needs --s3-endpoint, --s3-bucket and --s3-credentials-file, and no --store-path")
	}
	for _, p := range []struct {
		path            *string
		fallback, inDir string
	}{{&o.File, SystemConfig, "loggia.yaml"}, {&o.Data, SystemData, "data"}, {&o.StorePath, SystemStore, "store"}} {
		if o.Dir != "" {
			p.fallback = filepath.Join(o.Dir, p.inDir)
		}
		if *p.path, err = filepath.Abs(cmp.Or(*p.path, p.fallback)); err != nil {
			return err
		}
	}
	if o.S3.CAFile, err = contexts.PermanentPath("--s3-ca-file", o.S3.CAFile); err != nil {
		return err
	}
	o.S3.CredentialsFile, err = contexts.PermanentPath("--s3-credentials-file", o.S3.CredentialsFile)
	return err
}

func (o *Options) resolveToken() error {
	switch hasToken := o.Token != "" || o.TokenFile != ""; {
	case o.Token != "" && o.TokenFile != "":
		return errors.New("--token and --token-file cannot be used together")
	case hasToken && len(o.Join) == 0:
		return errors.New("a join token needs --join with the address of a running node")
	case !hasToken && len(o.Join) > 0:
		return errors.New(`--join needs --token or --token-file; create a token with "loggia members join-token"`)
	case o.TokenFile != "":
		content, err := textinput.ReadFile(o.TokenFile)
		if err != nil {
			return fmt.Errorf("--token-file: %w", err)
		}
		o.Token = string(content)
	}
	o.Token = textinput.Trim(o.Token)
	return nil
}

func (o *Options) resolveAddresses(ctx context.Context) (err error) {
	if o.Advertise, err = nodeAddress("--advertise", o.Advertise); err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(o.Advertise)
	if o.GossipPort == 0 || port == fmt.Sprint(o.GossipPort) {
		return fmt.Errorf("--gossip-port %d: must be from 1 to 65535 and differ from the port of --advertise", o.GossipPort)
	}
	if !IsLoopback(o.Advertise) {
		// Gossip advertises what the name resolves to here, and Debian maps a machine's own name to 127.0.1.1.
		if ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host); err != nil || slices.ContainsFunc(ips, net.IP.IsLoopback) {
			return fmt.Errorf("--advertise %q: does not resolve to an address that other machines can reach; "+
				"give the IP address, and the name with --host", host)
		}
	}
	for i := range o.Join {
		if o.Join[i], err = nodeAddress("--join", o.Join[i]); err != nil {
			return err
		}
		if o.Join[i] == o.Advertise || IsLoopback(o.Advertise) && !IsLoopback(o.Join[i]) {
			return fmt.Errorf("--advertise %q: must be an address at which %s can reach this node", o.Advertise, o.Join[i])
		}
	}
	return nil
}

// nodeAddress turns a host, host:port or https URL into host:port.
func nodeAddress(flag, value string) (string, error) {
	address := strings.TrimSuffix(strings.TrimPrefix(textinput.Trim(value), "https://"), "/")
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = strings.Trim(address, "[]"), "7443"
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 || host == "" || net.ParseIP(host) == nil && strings.ContainsAny(host, ":/@ ") {
		return "", fmt.Errorf("%s %.100q: must be HOST or HOST:PORT, with a port from 1 to 65535", flag, value)
	}
	return net.JoinHostPort(host, fmt.Sprint(number)), nil
}

// SourceIP returns this machine's address on the route to the first of the nodes that has one, or nil. It sends them nothing.
func SourceIP(ctx context.Context, nodes []string) net.IP {
	for _, node := range nodes {
		address, _ := nodeAddress("--join", node) // Run reports an invalid one
		if conn, err := new(net.Dialer).DialContext(ctx, "udp", address); err == nil {
			conn.Close()
			return conn.LocalAddr().(*net.UDPAddr).IP
		}
	}
	return nil
}

// IsLoopback reports whether only this machine can reach a host:port.
func IsLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// render returns the configuration. Go's quoted strings are valid YAML.
func (o *Options) render() string {
	var b strings.Builder
	set := func(key, value string) {
		if value != "" {
			fmt.Fprintf(&b, "%s: %q\n", key, value)
		}
	}
	setList := func(key string, values []string) {
		if len(values) > 0 {
			fmt.Fprintf(&b, "%s:\n", key)
		}
		for _, value := range values {
			fmt.Fprintf(&b, "  - %q\n", textinput.Trim(value))
		}
	}

	host, port, _ := net.SplitHostPort(o.Advertise)
	listen := "0.0.0.0"
	gossipPort := fmt.Sprint(o.GossipPort)
	if IsLoopback(o.Advertise) {
		listen = host
	} else if strings.Contains(host, ":") {
		listen = "::"
	}

	b.WriteString("# Written by loggia init. Check your changes with: loggia config validate FILE\n")
	set("data", o.Data)
	set("region", o.Region)
	set("zone", o.Zone)
	set("listen", net.JoinHostPort(listen, port))
	set("advertise", o.Advertise)
	setList("hosts", o.Hosts)

	b.WriteString("gossip: # TCP and UDP\n")
	set("  listen", net.JoinHostPort(listen, gossipPort))
	set("  advertise", net.JoinHostPort(host, gossipPort))
	if len(o.Join) > 0 {
		b.WriteString("cluster:\n")
	}
	setList("  join", o.Join)
	set("  token", o.Token)

	if o.Witness {
		b.WriteString("witness: true\n")
		return b.String()
	}

	b.WriteString("stores:\n  - name: main\n")
	set("    zone", o.Zone)
	if !o.usesS3() {
		b.WriteString("    kind: filesystem\n")
		set("    path", o.StorePath)
		return b.String()
	}

	b.WriteString("    kind: s3\n    s3:\n")
	set("      endpoint", o.S3.Endpoint)
	if o.S3.Insecure {
		b.WriteString("      insecure: true\n")
	}
	set("      bucket", o.S3.Bucket)
	set("      prefix", o.S3.Prefix)
	set("      region", o.S3.Region)
	set("      ca_file", o.S3.CAFile)
	set("      credentials_file", o.S3.CredentialsFile)
	set("      sse", o.S3.SSE)
	set("      sse_kms_key_id", o.S3.SSEKMSKeyID)
	return b.String()
}

func (o *Options) write() error {
	if _, err := os.Lstat(o.File); err == nil && !o.Force {
		return &gallery.Error{Kind: gallery.ErrConflict, Message: o.File + " exists; --force replaces it"}
	}
	if _, err := member.Dir(o.Data).Load(); err == nil && len(o.Join) > 0 {
		return &gallery.Error{Kind: gallery.ErrConflict,
			Message: o.Data + " already belongs to a cluster; to join, give an empty directory with --data"}
	}

	text := o.render()
	err := validateConfig(text, len(o.Join) == 0, filepath.Dir(o.File))
	if err != nil && !errors.Is(err, os.ErrPermission) {
		return clierr.Usagef("%s", withFlagNames(err.Error()))
	}

	if err == nil {
		err = os.MkdirAll(filepath.Dir(o.File), 0o750)
	}
	if err == nil {
		err = o.makeDirectories()
	}
	if err == nil {
		mode := os.FileMode(0o600)
		if filepath.Dir(o.File) == filepath.Dir(SystemConfig) {
			mode = 0o640 // the packages make this directory setgid, so the service's group can read the file
		}
		err = atomicfile.Write(o.File, []byte(text), mode)
	}
	if denied, ok := errors.AsType[*os.PathError](err); ok && errors.Is(denied, os.ErrPermission) {
		return fmt.Errorf("%w; run as root, or choose a directory with --dir", denied)
	}
	return err
}

// faultySetting matches the key at the start of each line of a configuration's faults, if a flag sets it.
var faultySetting = regexp.MustCompile(`(?m)^(region|zone|advertise|hosts|stores\[0\](\.|: )s3(\.|: )[a-z_]+)(\[\d+\])?:`)

// withFlagNames replaces the settings in a configuration's faults with the flags that set them.
func withFlagNames(faults string) string {
	flagName := strings.NewReplacer("hosts", "host", "stores[0].", "", "stores[0]: ", "", "s3: ", "s3-", "s3.", "s3-", "_", "-",
		"credentials:", "credentials-file:")
	return faultySetting.ReplaceAllStringFunc(faults, func(key string) string { return "--" + flagName.Replace(key) })
}

// validateConfig loads text as the server would. It uses configDir if the temporary directory is not writable.
func validateConfig(text string, first bool, configDir string) error {
	f, err := os.CreateTemp("", "loggia-init-*.yaml")
	if err != nil && os.MkdirAll(configDir, 0o750) == nil {
		f, err = os.CreateTemp(configDir, ".loggia-init-*.yaml")
	}
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	loaded, err := config.Load(f.Name(), func(string) (string, bool) { return "", false },
		map[string]string{"bootstrap": strconv.FormatBool(first)})
	if err != nil {
		return err
	}
	return node.CheckConfig(loaded)
}

// makeDirectories creates the data and store directories, and allows a first node to create its cluster once.
func (o *Options) makeDirectories() error {
	uid, gid := -1, -1
	if service, err := user.Lookup("loggia"); err == nil && o.File == SystemConfig && os.Geteuid() == 0 {
		uid, _ = strconv.Atoi(service.Uid) // numbers on Unix
		gid, _ = strconv.Atoi(service.Gid)
	}
	if err := makeDirectory(o.Data, uid, gid); err != nil {
		return err
	}
	if !o.usesS3() && !o.Witness {
		if err := makeDirectory(o.StorePath, uid, gid); err != nil {
			return err
		}
	}
	dir := member.Dir(o.Data)
	if _, err := dir.Load(); len(o.Join) > 0 || !errors.Is(err, member.ErrNone) {
		return dir.ClearBootstrap()
	}
	const explanation = "The node creates a new cluster at its first start, and then deletes this file.\n"
	return atomicfile.Write(filepath.Join(o.Data, member.BootstrapFile), []byte(explanation), 0o644)
}

// makeDirectory creates a private directory for a user, or for the caller if uid is -1. One that exists keeps its owner.
func makeDirectory(path string, uid, gid int) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	err := os.Mkdir(path, 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil || uid < 0 {
		return err
	}
	return os.Chown(path, uid, gid)
}
