package clustercmd

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/textinput"
)

func caCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Inspect and rotate the cluster's certificate authority",
		Long: `Rotate the CA without downtime: prepare a new one, install the exported bundle on every client,
activate the new CA, then retire the old one. Host agents learn the new CA by themselves.`,
		Example: `  loggia operator ca prepare
  loggia operator ca export > bundle.crt    # install it on every client
  loggia operator ca activate --cacert bundle.crt
  loggia operator ca retire --cacert bundle.crt`,
	}
	cmd.AddCommand(
		keyStatusCommand(env, "status", "Show the trusted CAs and each node's certificate",
			"  loggia operator ca status", func(keys v1.ClusterKeys) error { return printCAs(env.UI, keys) }),
		keyStatusCommand(env, "export", "Print the trusted CAs in PEM, for LOGGIA_CACERT",
			"  loggia operator ca export > bundle.crt", func(keys v1.ClusterKeys) error { return printBundle(env.UI, keys) }),
		caStepCommand(env, v1.RotatePrepare, "Create a new CA that nodes trust but do not use yet"),
		caStepCommand(env, v1.RotateActivate, "Reissue all node certificates from the new CA; clients must trust it by now"),
		caStepCommand(env, v1.RotateRetire, "Stop trusting the old CA, and the join tokens that pin it"),
		caStepCommand(env, v1.RotateAbort, "Discard a CA that was prepared but not activated"),
	)
	return cmd
}

func keyStatusCommand(env *cli.Env, use, short, example string, show func(v1.ClusterKeys) error) *cobra.Command {
	return &cobra.Command{
		Use:     use,
		Short:   short,
		Example: example,
		Args:    cobra.NoArgs,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			keys, err := cl.ClusterKeys(cmd.Context())
			if err != nil {
				return err
			}
			return show(keys)
		}),
	}
}

func caStepCommand(env *cli.Env, step, short string) *cobra.Command {
	strands := step == v1.RotateActivate || step == v1.RotateRetire
	cmd := &cobra.Command{
		Use:     step,
		Short:   short,
		Example: "  loggia operator ca " + step,
		Args:    cobra.NoArgs,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			if dryRun, _ := cmd.Flags().GetBool("dry-run"); step == v1.RotateActivate && !dryRun {
				keys, err := cl.ClusterKeys(cmd.Context())
				if err != nil {
					return err
				}
				if err := checkTrustsNextCA(env.Conn, keys); err != nil {
					return err
				}
			}
			if strands {
				if proceed, err := approve(env.UI, cmd, cl, v1.StrandedQuery{CA: step}, ""); !proceed {
					return err
				}
			}

			keys, err := cl.RotateKey(cmd.Context(), v1.RotateRequest{Key: v1.RotateCA, Step: step})
			if err != nil {
				return err
			}
			return printCAs(env.UI, keys)
		}),
	}

	if strands {
		addStrandingFlags(cmd)
	}
	return cmd
}

// checkTrustsNextCA keeps operators from locking themselves out with a CA file that has only the old CA.
func checkTrustsNextCA(conn *connection.Settings, keys v1.ClusterKeys) error {
	if conn.CACert == "" || keys.CAPhase != v1.RotationPrepared {
		return nil
	}
	text, err := textinput.ReadFile(conn.CACert)
	if err != nil {
		return err
	}
	trusted := map[string]bool{}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		for _, ca := range keys.CAs {
			if ca.Fingerprint == fmt.Sprintf("%x", sha256.Sum256(block.Bytes)) {
				trusted[ca.Role] = true
			}
		}
	}
	if trusted["active"] && !trusted["next"] {
		return clierr.Usagef(`--cacert: %s lacks the new CA, so this client would lose access; `+
			`run "loggia operator ca export > bundle.crt" and install that file on every client first`, conn.CACert)
	}
	return nil
}

func gossipKeyCommand(env *cli.Env) *cobra.Command {
	const example = "  loggia operator gossip-key rotate"
	cmd := &cobra.Command{Use: "gossip-key", Short: "Rotate the key that encrypts gossip", Example: example}
	show := func(keys v1.ClusterKeys) error {
		return printKeys(env.UI, keys, output.Table{Rows: [][]string{{"Gossip key rotation: " + keys.GossipPhase}}})
	}

	rotate := func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		keys, err := cl.ClusterKeys(cmd.Context())
		if err != nil {
			return err
		}

		steps := []string{v1.RotatePrepare, v1.RotateActivate, v1.RotateRetire}
		if keys.GossipPhase == v1.RotationActivated {
			steps = []string{v1.RotateRetire}
		}
		for _, step := range steps {
			if keys, err = cl.RotateKey(cmd.Context(), v1.RotateRequest{Key: v1.RotateGossip, Step: step}); err != nil {
				return err
			}
		}
		return printKeys(env.UI, keys, output.Table{Rows: [][]string{{"The gossip key was replaced."}}})
	}

	cmd.AddCommand(
		keyStatusCommand(env, "status", "Show whether a rotation is in progress", "  loggia operator gossip-key status", show),
		&cobra.Command{
			Use:     "rotate",
			Short:   "Replace the gossip key on all nodes, or resume an interrupted rotation",
			Example: example,
			Args:    cobra.NoArgs,
			RunE:    env.Call(rotate),
		},
	)
	return cmd
}

func printBundle(ui *output.Printer, keys v1.ClusterKeys) error {
	for _, ca := range keys.CAs {
		if _, err := fmt.Fprint(ui.Out, ca.PEM); err != nil {
			return err
		}
	}
	return nil
}

func printCAs(ui *output.Printer, keys v1.ClusterKeys) error {
	t := output.Table{Head: []string{"CA", "SHA-256", "EXPIRES"}}
	for _, ca := range keys.CAs {
		t.Add(ca.Role, ca.Fingerprint, printable.Time(ca.Expires))
	}
	err := printKeys(ui, keys, t)
	if slices.ContainsFunc(keys.CAs, func(ca v1.CA) bool { return ca.Exposed }) {
		ui.Warnf("the old CA is from before the secrets were replaced. It admits no node, but until it is retired, whoever has " +
			"the old secrets can pose as the cluster to hosts and clients")
	}
	switch keys.CAPhase {
	case v1.RotationPrepared:
		fmt.Fprintln(ui.Err, `Next: install the output of "loggia operator ca export" on every client, `+
			`then run "loggia operator ca activate".`)
	case v1.RotationActivated:
		fmt.Fprintln(ui.Err, `Next: run "loggia operator ca retire".`)
	}
	return err
}

// printKeys prints a summary, followed by the state of each node.
func printKeys(ui *output.Printer, keys v1.ClusterKeys, summary output.Table) error {
	if ui.PrintsTables() {
		if err := ui.PrintTable(summary); err != nil {
			return err
		}
		fmt.Fprintln(ui.Out)
	}
	nodes := output.Table{Head: []string{"NODE", "REGION", "CERTIFICATE EXPIRES", "KEYS"}}
	for _, node := range keys.Nodes {
		state := "current"
		if node.Error != "" {
			state = "unknown: " + node.Error
		} else if !node.Current {
			state = "behind"
		}
		nodes.Add(node.ID, node.Region, printable.Time(node.CertificateExpires), state)
	}
	return ui.Print(keys, nodes)
}
