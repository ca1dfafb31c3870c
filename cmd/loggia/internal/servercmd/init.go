package servercmd

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/setup"
	"loggia/internal/clierr"
	"loggia/internal/hostfs"
	"loggia/node/member"
)

func Init(ui *output.Printer) *cobra.Command {
	var o setup.Options
	cmd := &cobra.Command{
		Use:     "init",
		Short:   "Write the configuration of a first or a joining node",
		GroupID: cli.GroupCluster,
		Long: `Write and validate a node's configuration. Without --join, the node creates a new cluster when it starts.
The default paths are those of the deb and rpm packages; --dir keeps everything in one directory and needs no root.
With --join and without --advertise, the node advertises the address from which it reaches that node.`,
		Example: `  loggia init --region west --advertise 192.0.2.10
  loggia init --region east --advertise 192.0.2.20 --join 192.0.2.10 --token-file east.token
  loggia init --region third --witness --join 192.0.2.10 --token-file third.token
  loggia init --region west --dir ./west`,
		Args: cobra.NoArgs,
	}

	f := cmd.Flags()
	f.StringVar(&o.Region, "region", "", "the node's region (required)")
	f.StringVar(&o.Zone, "zone", "", "failure domain inside the region")
	f.StringVar(&o.Advertise, "advertise", "127.0.0.1:7443", "HOST[:PORT] at which other nodes and clients reach this node")
	f.Uint16Var(&o.GossipPort, "gossip-port", 7946, "TCP and UDP port for gossip")
	f.StringSliceVar(&o.Hosts, "host", nil, "additional names or IPs for the node's certificate")
	f.StringSliceVar(&o.Join, "join", nil, "HOST[:PORT] of nodes of the cluster to join")
	f.StringVar(&o.Token, "token", "", `join token from "loggia members join-token"`)
	f.StringVar(&o.TokenFile, "token-file", "", "file with the join token, which is copied into the configuration")
	f.StringVar(&o.Dir, "dir", "", "put loggia.yaml, data and store in this directory")
	f.StringVar(&o.File, "config", "", "file to write (default "+setup.SystemConfig+")")
	f.StringVar(&o.Data, "data", "", "data directory (default "+setup.SystemData+")")
	f.StringVar(&o.StorePath, "store-path", "", "directory for images (default "+setup.SystemStore+")")
	f.StringVar(&o.S3.Endpoint, "s3-endpoint", "", "keep images in S3 instead, at this https URL")
	f.BoolVar(&o.S3.Insecure, "s3-insecure", false, "allow an http:// endpoint, whose traffic others can read and change")
	f.StringVar(&o.S3.Bucket, "s3-bucket", "", "S3 bucket")
	f.StringVar(&o.S3.Prefix, "s3-prefix", "", "keep the objects under this prefix of the bucket")
	f.StringVar(&o.S3.CAFile, "s3-ca-file", "", "CA certificates of the S3 server (default: the system's)")
	f.StringVar(&o.S3.Region, "s3-region", "", "S3 region used to sign requests")
	f.StringVar(&o.S3.CredentialsFile, "s3-credentials-file", "", "S3 keys, in the AWS shared credentials format")
	f.StringVar(&o.S3.SSE, "s3-sse", "", "request server-side encryption: AES256 (SSE-S3) or aws:kms (SSE-KMS)")
	f.StringVar(&o.S3.SSEKMSKeyID, "s3-sse-kms-key-id", "", "id, alias or ARN of the key for SSE-KMS")
	f.BoolVar(&o.Witness, "witness", false, "the node only votes and stores no images; needs --join")
	f.BoolVar(&o.Force, "force", false, "replace an existing configuration file")

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !f.Changed("advertise") {
			if ip := setup.SourceIP(cmd.Context(), o.Join); ip.IsGlobalUnicast() {
				o.Advertise = ip.String()
				ui.Notef("note: the node advertises %s, from which it reaches the cluster; --advertise changes that", ip)
			}
		}

		written, err := setup.Run(cmd.Context(), o)
		if err != nil {
			return err
		}

		if err := checkWritten(written.File); err != nil {
			ui.Warn(err.Error())
		}
		forService := filepath.Dir(written.File) == filepath.Dir(setup.SystemConfig) // its group is meant to read the file
		if err := hostfs.CheckPrivate(written.File); err != nil && written.Token != "" && !forService {
			ui.Warnf("the file holds the join token, and %v", err)
		}

		return ui.Print(map[string]string{"config": written.File, "data": written.Data, "address": "https://" + written.Advertise},
			nextSteps(written))
	}
	return cmd
}

func nextSteps(o setup.Options) (t output.Table) {
	t.Add("Wrote " + o.File + ". Start the node:")
	if o.File != setup.SystemConfig {
		t.Add(fmt.Sprintf("  loggia server --config %q", o.File))
	} else {
		t.Add("  systemctl enable --now loggia")
		if o.Data != setup.SystemData || o.StorePath != setup.SystemStore && !o.Witness {
			t.Add(`Your own directories must belong to the user loggia and be in ReadWritePaths= ("systemctl edit loggia").`)
		}
	}
	if dir := member.Dir(o.Data); len(o.Join) == 0 {
		t.Add("Then connect to it:")
		t.Add(fmt.Sprintf("  loggia context add %s --address %q --cacert %q --token-file %q",
			o.Region, o.Advertise, dir.CAFile(), dir.TokenFile()))
	}
	if o.Witness {
		t.Add("A witness holds the secrets that control the cluster. Protect it like any other node.")
	}
	if setup.IsLoopback(o.Advertise) {
		t.Add("Only this machine can reach the node; --advertise changes that.")
	}
	return t
}

func Config(ui *output.Printer) *cobra.Command {
	const example = "  loggia config validate /etc/loggia/loggia.yaml"
	validate := &cobra.Command{
		Use:   "validate [FILE]",
		Short: "Check a node's configuration without starting it",
		Long: `Check the settings that "loggia server" would use, and the certificate, credential and token files that
they name. Run it as root or the server's user, with the server's variables and flags. It writes nothing and
connects to nothing. The exit code is 0 for a valid configuration and 2 otherwise.`,
		Example: example,
		Args:    cobra.MaximumNArgs(1),
	}

	load := NodeFlags(validate)
	validate.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			if cmd.Flags().Changed("config") {
				return clierr.Usagef("give either FILE or --config, not both")
			}
			if err := cmd.Flags().Set("config", args[0]); err != nil {
				return err
			}
		}

		o, err := load()
		if err == nil {
			err = checkConfig(o, cmd.Flag("config").Value.String())
		}
		if err != nil {
			return clierr.Usage(err)
		}
		return ui.Print(map[string]bool{"valid": true}, output.Table{Rows: [][]string{{"The configuration is valid."}}})
	}

	cmd := &cobra.Command{Use: "config", Short: "Work with a node's configuration", Example: example}
	cmd.AddCommand(validate)
	return cmd
}
