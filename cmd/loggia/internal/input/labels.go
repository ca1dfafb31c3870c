package input

import (
	"strings"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/workflow/clierr"
)

// Labels reads a flag of KEY=VALUE pairs that select or describe hosts.
func Labels(cmd *cobra.Command, flag string) (map[string]string, error) {
	list, _ := cmd.Flags().GetStringSlice(flag)      // defined by the caller
	if cmd.Flags().Changed(flag) && len(list) == 0 { // an unset shell variable must not select every host
		return nil, clierr.Usagef("--%s is empty; pass KEY=VALUE, or omit the flag", flag)
	}
	labels, err := parseTagFlag("--"+flag, list)
	if err == nil && len(labels) < len(list) {
		err = clierr.Usagef("--%s %q: a host has one value for each key", flag, strings.Join(list, ","))
	}
	return labels, err
}
