package hostcmd

import (
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// agentConfig is the part of an agent's configuration that the cluster supplies.
type agentConfig struct {
	Addresses []string `json:"addresses"`
	CA        string   `json:"ca,omitempty"`
	Token     string   `json:"token"`
}

const configExample = `
# Append what this host installs, for example:
# state: /var/lib/loggia-agent
# images:
#   - follow: %s/stable
#     directory: {path: /srv/images}
`

func addAddressFlag(cmd *cobra.Command, otherwise string) {
	cmd.Flags().StringSlice("agent-address", nil, "URLs at which the host reaches the cluster, in place of the nodes'"+otherwise)
}

// printConfig calls write, which creates or rotates a host's credential, and prints the agent's configuration for that
// host. write must also store the addresses from --agent-address (placement.own), if there are any. Local input is
// checked before write, because the credential is shown only once.
func printConfig(cmd *cobra.Command, env *cli.Env, cl *client.Client, write func(placement) (v1.Host, error)) error {
	var config agentConfig
	p, err := newPlacement(cmd, env, cl)
	if err != nil {
		return err
	}
	if env.Conn.CACert != "" {
		if config.CA, err = param.ParseFile("--cacert", env.Conn.CACert, certificates); err != nil {
			return err
		}
	}

	host, err := write(p)
	// The cluster may refuse to store the addresses because of a lock or a limit. The host must
	// still get its credential, so write is repeated without them.
	if refusal := err; p.own != nil &&
		slices.Contains([]gallery.Kind{gallery.ErrInvalid, gallery.ErrNotAllowed, gallery.ErrLocked}, gallery.KindOf(err)) {
		if host, err = write(placement{region: p.region}); err == nil {
			env.UI.Warnf("the addresses are only in this file, since the cluster cannot store them: %s", output.ErrorText(refusal))
		}
	}
	if err != nil {
		return err
	}

	config.Addresses = host.Addresses
	if p.own != nil || len(host.Addresses) == 0 {
		config.Addresses = p.addresses(host.Region, host.Nodes)
	}
	config.Token = host.Token

	env.UI.ProtectOutput()
	if env.UI.Format == "json" {
		return env.UI.Print(config, output.Table{})
	}
	fmt.Fprintf(env.UI.Out, "# The configuration of loggia agent on %s. It holds the host's credential.\n", host.Name)
	if err := env.UI.PrintYAML(config); err != nil {
		return err
	}

	image := "GALLERY"
	if len(host.Scope) > 0 {
		image = host.Scope[0]
	}
	if !strings.Contains(image, "/") {
		image += "/IMAGE"
	}
	_, err = fmt.Fprintf(env.UI.Out, configExample, image)
	return err
}

// agentAddresses returns the URLs of --agent-address.
func agentAddresses(cmd *cobra.Command) ([]string, error) {
	given, _ := cmd.Flags().GetStringSlice("agent-address") // defined by addAddressFlag
	urls := connection.NodeURLs(given)
	if _, err := client.New(client.Options{Addresses: urls}); err != nil && len(urls) > 0 {
		return nil, clierr.Usagef("--agent-address %q: must be https URLs without a path", given)
	}
	return urls, nil
}

// certificates returns only the certificates of a PEM file, which may also hold a key.
func certificates(text []byte) (string, error) {
	var out []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			out = append(out, pem.EncodeToMemory(block)...)
		}
	}
	return string(out), nil
}
