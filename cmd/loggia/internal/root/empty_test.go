package root

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/cmd/loggia/workflow/exit"
)

// TestEmptyValueOfEveryFlag walks the command tree, so that it covers every new flag.
func TestEmptyValueOfEveryFlag(t *testing.T) {
	isolateUser(t)
	for _, cmd := range visibleCommands(New("dev", io.Discard, io.Discard))[1:] {
		if err := cmd.ParseFlags(nil); err != nil { // adds the inherited flags
			t.Fatal(err)
		}
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			if cmd.Flags().Set(flag.Name, "") != nil {
				return // it does not parse
			}
			err := checkEmptyFlags(cmd)
			flag.Changed = false
			refused := exit.Code(err) == exit.Usage && strings.Contains(err.Error(), "--"+flag.Name+" is empty")
			if defined := definesEmpty(cmd, flag); refused == defined {
				t.Errorf("%s --%s: the help defines an empty value: %t; got %v", cmd.CommandPath(), flag.Name, defined, err)
			}
		})
	}
}

func TestEmptyValuesOnTheCommandLine(t *testing.T) {
	isolateUser(t)
	for line, want := range map[string]string{
		"token create x --principal=":                            "error: --principal is empty; check for an unset variable, or omit the flag",
		"token create x --principal=\t":                          "error: --principal is empty",
		"token create x --principal=ci --ttl=":                   "error: --ttl is empty",
		"token create x --principal= --principal=ci":             "ran",
		"acl role assign Owner ci --scope=":                      "error: --scope is empty",
		"acl role assign Owner ci --resource-group=":             "error: --resource-group is empty",
		"acl role assign Owner ci --resource-group= --scope=g":   "error: --resource-group is empty",
		"acl role create r --actions=* --scope=,":                "error: --scope is empty",
		"acl role create r --actions=* --scope=g --scope=":       "error: --scope has an empty item",
		"acl role create r --not-actions=a/read --not-actions=":  "error: --not-actions has an empty item",
		"gallery delete g -r --yes --subscription=":              "error: --subscription is empty",
		"version delete g/i/1.0.0 --if-match=":                   "error: --if-match is empty",
		"publish disk g/i/1.0.0 --regions=west,":                 "error: --regions has an empty item",
		"gallery list --token=":                                  "error: --token is empty",
		"gallery list --token= --token-file=":                    "error: --token is empty",
		"gallery list --token=t --token-file=":                   "error: --token-file is empty",
		"gallery list --address=":                                "error: --address is empty",
		"gallery list --resource-group=":                         "error: --resource-group is empty",
		"init --region=west --token=":                            "error: --token is empty",
		"gallery update g --tag= --description=":                 "ran",
		"gallery update g --tag=a=b --tag=":                      "error: --tag has an empty item",
		"publish disk g/i/1.0.0 --base=":                         "ran",
		"host update h --agent-address=":                         "ran",
		"host add h --scope=g --agent-address=":                  "error: --agent-address is empty",
		"acl issuer update corp --issuer-ca= --group-prefix=":    "ran",
		"acl issuer update corp --group-claim=groups --token=\t": "error: --token is empty",
	} {
		var said strings.Builder
		root, args := New("dev", io.Discard, &said), strings.Split(line, " ")
		cmd, _, _ := root.Find(args)
		cmd.RunE = func(*cobra.Command, []string) error {
			said.WriteString("ran")
			return nil
		}
		root.SetArgs(args)
		if err := root.ExecuteContext(t.Context()); exit.Code(err) == exit.Usage {
			said.WriteString("error: " + err.Error())
		}
		refused := strings.HasPrefix(want, "error")
		if got := said.String(); !strings.HasPrefix(got, want) || strings.HasSuffix(got, "ran") == refused {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
