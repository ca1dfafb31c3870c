package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/workflow/setup"
	"loggia/node/member"
)

func (c serverCommands) initCommand() *cobra.Command {
	var o setup.Options
	cmd := &cobra.Command{Use: "init", Short: "Write the configuration of a first or a joining node", GroupID: groupCluster,
		Long: `Write and validate a node's configuration. Without --join, the node creates a new cluster when it starts.
The default paths are those of the deb and rpm packages; --dir keeps everything in one directory and needs no root.`,
		Example: `  loggia init --region west --advertise 192.0.2.10
  loggia init --region east --advertise 192.0.2.20 --join 192.0.2.10 --token-file east.token
  loggia init --region west --dir ./west`, Args: cobra.NoArgs}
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
	f.StringVar(&o.S3.Bucket, "s3-bucket", "", "S3 bucket")
	f.StringVar(&o.S3.Region, "s3-region", "", "S3 region used to sign requests")
	f.StringVar(&o.S3.CredentialsFile, "s3-credentials-file", "", "S3 keys, in the AWS shared credentials format")
	f.BoolVar(&o.Force, "force", false, "replace an existing configuration file")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		written, err := setup.Run(cmd.Context(), o)
		if err != nil {
			return err
		}
		return c.print(map[string]string{"config": written.File, "data": written.Data, "address": "https://" + written.Advertise},
			nextSteps(written))
	}
	return cmd
}

func nextSteps(o setup.Options) (t table) {
	t.add("Wrote " + o.File + ". Start the node:")
	if o.File != setup.SystemConfig {
		t.add(fmt.Sprintf("  loggia server --config %q", o.File))
	} else {
		t.add("  systemctl enable --now loggia")
		if o.Data != setup.SystemData || o.StorePath != setup.SystemStore {
			t.add(`Your own directories must belong to the user loggia and be in ReadWritePaths= ("systemctl edit loggia").`)
		}
	}
	if dir := member.Dir(o.Data); len(o.Join) == 0 {
		t.add("Then connect to it:")
		t.add(fmt.Sprintf("  loggia context add %s --address %q --cacert %q --token-file %q",
			o.Region, o.Advertise, dir.CAFile(), dir.TokenFile()))
	}
	if setup.IsLoopback(o.Advertise) {
		t.add("Only this machine can reach the node; --advertise changes that.")
	}
	return t
}
