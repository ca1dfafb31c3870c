package hostcmd

import (
	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/workflow/param"
)

func pin(env *cli.Env) *cobra.Command {
	cmd := named(env, "pin", "Hold a host on a version that its channel has served", " golden/debian 1.1.0")
	cmd.Use, cmd.Args = "pin NAME GALLERY/IMAGE VERSION", cobra.ExactArgs(3)
	cmd.Long = `Hold a host on a version that its channel has served. Rollouts and wait --hosts leave the host out, and retention spares
the version. While the version is revoked, the host follows its channel.`
	return steer(env, cmd, func(cl *client.Client, args, image []string) (v1.Host, error) {
		return cl.PinHost(cmd.Context(), args[0], image[0], image[1], args[2])
	})
}

func unpin(env *cli.Env) *cobra.Command {
	cmd := named(env, "unpin", "Let a pinned host follow its channel again", " golden/debian")
	cmd.Use, cmd.Args = "unpin NAME GALLERY/IMAGE", cobra.ExactArgs(2)
	return steer(env, cmd, func(cl *client.Client, args, image []string) (v1.Host, error) {
		return cl.UnpinHost(cmd.Context(), args[0], image[0], image[1])
	})
}

func retry(env *cli.Env) *cobra.Command {
	cmd := named(env, "retry", "Make a failed host try again now", "")
	return steer(env, cmd, func(cl *client.Client, args, _ []string) (v1.Host, error) {
		return cl.RetryHost(cmd.Context(), args[0])
	})
}

// steer completes a command that tells a host something. A second argument is split into gallery and image.
func steer(env *cli.Env, cmd *cobra.Command, request func(cl *client.Client, args, image []string) (v1.Host, error)) *cobra.Command {
	cmd.RunE = env.Call(func(_ *cobra.Command, cl *client.Client, args []string) (err error) {
		var image []string
		if len(args) > 1 {
			if image, err = param.SplitName(args[1], 2); err != nil {
				return err
			}
		}
		host, err := request(cl, args, image)
		if err != nil {
			return err
		}
		if host.State == v1.HostOffline || host.State == v1.HostNew {
			env.UI.Warnf("%s is %s; this takes effect when its agent makes contact", host.Name, host.State)
		}
		return env.UI.Print(host, details(host))
	})
	return cmd
}
