package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/textinput"
	"loggia/node"
	"loggia/node/config"
	"loggia/node/member"
)

// The paths that the packaged systemd unit uses.
const (
	systemConfig = "/etc/loggia/loggia.yaml"
	systemData   = "/var/lib/loggia"
	systemStore  = "/var/lib/loggia-store"
)

type initOptions struct {
	region, zone, advertise    string
	gossipPort                 uint16
	hosts, join                []string
	token, tokenFile           string
	dir, file, data, storePath string
	s3                         config.S3
	force                      bool
}

func (c serverCommands) initCommand() *cobra.Command {
	var o initOptions
	cmd := &cobra.Command{Use: "init", Short: "Write the configuration of a first or a joining node", GroupID: groupCluster,
		Long: `Write and validate a node's configuration. Without --join, the node creates a new cluster when it starts.
The default paths are those of the deb and rpm packages; --dir keeps everything in one directory and needs no root.`,
		Example: `  loggia init --region west --advertise 192.0.2.10
  loggia init --region east --advertise 192.0.2.20 --join 192.0.2.10 --token-file east.token
  loggia init --region west --dir ./west`, Args: cobra.NoArgs}
	f := cmd.Flags()
	f.StringVar(&o.region, "region", "", "the node's region (required)")
	f.StringVar(&o.zone, "zone", "", "failure domain inside the region")
	f.StringVar(&o.advertise, "advertise", "127.0.0.1:7443", "HOST[:PORT] at which other nodes and clients reach this node")
	f.Uint16Var(&o.gossipPort, "gossip-port", 7946, "TCP and UDP port for gossip")
	f.StringSliceVar(&o.hosts, "host", nil, "additional names or IPs for the node's certificate")
	f.StringSliceVar(&o.join, "join", nil, "HOST[:PORT] of nodes of the cluster to join")
	f.StringVar(&o.token, "token", "", `join token from "loggia members join-token"`)
	f.StringVar(&o.tokenFile, "token-file", "", "file with the join token, which is copied into the configuration")
	f.StringVar(&o.dir, "dir", "", "put loggia.yaml, data and store in this directory")
	f.StringVar(&o.file, "config", "", "file to write (default "+systemConfig+")")
	f.StringVar(&o.data, "data", "", "data directory (default "+systemData+")")
	f.StringVar(&o.storePath, "store-path", "", "directory for images (default "+systemStore+")")
	f.StringVar(&o.s3.Endpoint, "s3-endpoint", "", "keep images in S3 instead, at this https URL")
	f.StringVar(&o.s3.Bucket, "s3-bucket", "", "S3 bucket")
	f.StringVar(&o.s3.Region, "s3-region", "", "S3 region used to sign requests")
	f.StringVar(&o.s3.CredentialsFile, "s3-credentials-file", "", "S3 keys, in the AWS shared credentials format")
	f.BoolVar(&o.force, "force", false, "replace an existing configuration file")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := errors.Join(o.resolvePaths(), o.resolveToken(), o.resolveAddresses(cmd.Context())); err != nil {
			return usageError{err}
		}
		if err := o.write(); err != nil {
			return err
		}
		return c.print(map[string]string{"config": o.file, "data": o.data, "address": "https://" + o.advertise}, o.nextSteps())
	}
	return cmd
}

func (o *initOptions) usesS3() bool { return o.s3 != config.S3{} }

func (o *initOptions) resolvePaths() (err error) {
	if o.usesS3() && (o.storePath != "" || o.s3.Endpoint == "" || o.s3.Bucket == "" || o.s3.CredentialsFile == "") {
		return errors.New("an S3 store needs --s3-endpoint, --s3-bucket and --s3-credentials-file, and no --store-path")
	}
	for _, p := range []struct {
		path            *string
		fallback, inDir string
	}{{&o.file, systemConfig, "loggia.yaml"}, {&o.data, systemData, "data"}, {&o.storePath, systemStore, "store"}} {
		if o.dir != "" {
			p.fallback = filepath.Join(o.dir, p.inDir)
		}
		if *p.path, err = filepath.Abs(cmp.Or(*p.path, p.fallback)); err != nil {
			return err
		}
	}
	o.s3.CredentialsFile, err = permanentPath("--s3-credentials-file", o.s3.CredentialsFile)
	return err
}

func (o *initOptions) resolveToken() error {
	switch hasToken := o.token != "" || o.tokenFile != ""; {
	case o.token != "" && o.tokenFile != "":
		return errors.New("--token and --token-file cannot be used together")
	case hasToken && len(o.join) == 0:
		return errors.New("a join token needs --join with the address of a running node")
	case !hasToken && len(o.join) > 0:
		return errors.New(`--join needs --token or --token-file; create a token with "loggia members join-token"`)
	case o.tokenFile != "":
		content, err := textinput.ReadFile(o.tokenFile)
		if err != nil {
			return fmt.Errorf("--token-file: %w", err)
		}
		o.token = string(content)
	}
	o.token = textinput.Trim(o.token)
	return nil
}

func (o *initOptions) resolveAddresses(ctx context.Context) (err error) {
	if o.advertise, err = nodeAddress("--advertise", o.advertise); err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(o.advertise)
	if o.gossipPort == 0 || port == fmt.Sprint(o.gossipPort) {
		return fmt.Errorf("--gossip-port %d: must be from 1 to 65535 and differ from the port of --advertise", o.gossipPort)
	}
	if !isLoopback(o.advertise) {
		// Gossip advertises what the name resolves to here, and Debian maps a machine's own name to 127.0.1.1.
		if ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host); err != nil || slices.ContainsFunc(ips, net.IP.IsLoopback) {
			return fmt.Errorf("--advertise %q: does not resolve to an address that other machines can reach; "+
				"give the IP address, and the name with --host", host)
		}
	}
	for i := range o.join {
		if o.join[i], err = nodeAddress("--join", o.join[i]); err != nil {
			return err
		}
		if o.join[i] == o.advertise || isLoopback(o.advertise) && !isLoopback(o.join[i]) {
			return fmt.Errorf("--advertise %q: must be an address at which %s can reach this node", o.advertise, o.join[i])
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

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// render returns the configuration. Go's quoted strings are valid YAML.
func (o *initOptions) render() string {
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
	host, port, _ := net.SplitHostPort(o.advertise)
	listen, gossipPort := "0.0.0.0", fmt.Sprint(o.gossipPort)
	if isLoopback(o.advertise) {
		listen = host
	} else if strings.Contains(host, ":") {
		listen = "::"
	}
	b.WriteString("# Written by loggia init. Check your changes with: loggia config validate FILE\n")
	set("data", o.data)
	set("region", o.region)
	set("zone", o.zone)
	set("listen", net.JoinHostPort(listen, port))
	set("advertise", o.advertise)
	setList("hosts", o.hosts)
	b.WriteString("gossip: # TCP and UDP\n")
	set("  listen", net.JoinHostPort(listen, gossipPort))
	set("  advertise", net.JoinHostPort(host, gossipPort))
	b.WriteString("cluster:\n")
	if len(o.join) == 0 {
		b.WriteString("  bootstrap: true # on the first node only\n")
	}
	setList("  join", o.join)
	set("  token", o.token)
	b.WriteString("stores:\n  - name: main\n")
	set("    zone", o.zone)
	if !o.usesS3() {
		b.WriteString("    kind: filesystem\n")
		set("    path", o.storePath)
		return b.String()
	}
	b.WriteString("    kind: s3\n    s3:\n")
	set("      endpoint", o.s3.Endpoint)
	set("      bucket", o.s3.Bucket)
	set("      region", o.s3.Region)
	set("      credentials_file", o.s3.CredentialsFile)
	return b.String()
}

func (o *initOptions) write() error {
	if _, err := os.Lstat(o.file); err == nil && !o.force {
		return &gallery.Error{Kind: gallery.ErrConflict, Message: o.file + " exists; --force replaces it"}
	}
	if _, err := member.Dir(o.data).Load(); err == nil && len(o.join) > 0 {
		return &gallery.Error{Kind: gallery.ErrConflict,
			Message: o.data + " already belongs to a cluster; to join, give an empty directory with --data"}
	}
	text := o.render()
	err := validateConfig(text)
	if err != nil && !errors.Is(err, os.ErrPermission) {
		flags := strings.NewReplacer("\nregion:", "\n--region:", "\nadvertise:", "\n--advertise:", "\nhosts", "\n--host")
		return usageError{errors.New(flags.Replace("\n" + err.Error())[1:])}
	}
	if err == nil {
		err = os.MkdirAll(filepath.Dir(o.file), 0o750)
	}
	if err == nil {
		mode := os.FileMode(0o600)
		if filepath.Dir(o.file) == filepath.Dir(systemConfig) {
			mode = 0o640 // the packages make this directory setgid, so the service's group can read the file
		}
		err = atomicfile.Write(o.file, []byte(text), mode)
	}
	if denied, ok := errors.AsType[*os.PathError](err); ok && errors.Is(denied, os.ErrPermission) {
		return fmt.Errorf("%w; run as root, or choose a directory with --dir", denied)
	}
	return err
}

// validateConfig loads text as the server would.
func validateConfig(text string) error {
	f, err := os.CreateTemp("", "loggia-init-*.yaml")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	loaded, err := config.Load(f.Name(), func(string) (string, bool) { return "", false }, nil)
	if err != nil {
		return err
	}
	return node.CheckConfig(loaded)
}

func (o *initOptions) nextSteps() (t table) {
	t.add("Wrote " + o.file + ". Start the node:")
	if o.file != systemConfig {
		t.add(fmt.Sprintf("  loggia server --config %q", o.file))
	} else {
		t.add("  systemctl enable --now loggia")
		if o.data != systemData || o.storePath != systemStore {
			t.add(`Your own directories must belong to the user loggia and be in ReadWritePaths= ("systemctl edit loggia").`)
		}
	}
	if dir := member.Dir(o.data); len(o.join) == 0 {
		t.add("Then connect to it:")
		t.add(fmt.Sprintf("  loggia context add %s --address %q --cacert %q --token-file %q",
			o.region, o.advertise, dir.CAFile(), dir.TokenFile()))
	}
	if isLoopback(o.advertise) {
		t.add("Only this machine can reach the node; --advertise changes that.")
	}
	return t
}
