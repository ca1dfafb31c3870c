package root

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/exit"
)

// granting matches the commands that create a credential or give access.
var granting = regexp.MustCompile(`^(token create|acl .*(add|create|assign)|host (add|join-token)|members join-token|feed create|` +
	`share (add|community)|url|quota set)$`)

// grantsNothing lists the flags of those commands whose empty value is safe, or which the cluster refuses.
var grantsNothing = map[string]string{
	"acl issuer add":               "adopt client-id client-secret group-claim name-claim url user-claim",
	"acl principal create":         "issuer kind subject user-name",
	"acl principal federation add": "issuer subject",
	"acl principal secret add":     "name",
	"acl role create":              "actions description",
	"feed create":                  "gallery",
	"host add":                     "scope",
	"host join-token":              "agent-ca scope",
	"members join-token":           "region seat zone",
	"share add":                    "subscription-ids tenant-ids",
	"share community":              "eula prefix publisher-email publisher-url",
	"url":                          "disk format",
}

// emptyOutcome gives one flag an empty value, and says what happens.
func emptyOutcome(t *testing.T, cmd *cobra.Command, flag *pflag.Flag) string {
	if err := cmd.Flags().Set(flag.Name, ""); err != nil {
		return "invalid"
	}
	defer func() { flag.Changed = false }()
	var stderr strings.Builder
	err := checkEmptyFlags(&output.Printer{Err: &stderr}, cmd)
	said := fmt.Sprint(err) + stderr.String()
	switch {
	case err == nil && stderr.Len() == 0:
		return "accepted"
	case !strings.Contains(said, "--"+flag.Name+" is empty"):
		t.Errorf("%s --%s: the message does not name the flag: %s", cmd.CommandPath(), flag.Name, said)
	case exit.Code(err) == exit.Usage:
		return "refused"
	}
	return "warned"
}

// TestEmptyValueOfEveryFlag walks the command tree, so that it covers every new flag.
func TestEmptyValueOfEveryFlag(t *testing.T) {
	isolateUser(t)
	used := map[string]bool{}
	for _, cmd := range visibleCommands(New("dev", io.Discard, io.Discard))[1:] {
		if err := cmd.ParseFlags(nil); err != nil { // adds the inherited flags
			t.Fatal(err)
		}
		path := input.SubcommandPath(cmd)
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			got, name := emptyOutcome(t, cmd, flag), "--"+flag.Name
			reviewed := isGlobal(cmd, flag) || slices.Contains(strings.Fields(grantsNothing[path]), flag.Name)
			switch {
			case got == "accepted" && !definesEmpty(cmd, flag):
				t.Errorf("%s %s: an empty value passes in silence, and the help does not define it", path, name)
			case got == "warned" && granting.MatchString(path) && !reviewed:
				t.Errorf("%s %s: add it to emptyRefusals, or to grantsNothing if its default is safe", path, name)
			case got == "refused":
				used[path+" "+name], used[name] = true, true
				used["loggia "+name] = used["loggia "+name] || isGlobal(cmd, flag)
			}
		})
	}
	for key := range emptyRefusals {
		if !used[key] {
			t.Errorf("emptyRefusals lists %q, but no command refuses it", key)
		}
	}
}

func TestEmptyValuesOnTheCommandLine(t *testing.T) {
	isolateUser(t)
	for line, want := range map[string]string{
		"token create x --principal=":                            "error: --principal is empty; give it a value, or omit the flag for a token",
		"token create x --principal=\t":                          "error: --principal is empty",
		"token create x --principal=ci --ttl=":                   "error: --ttl is empty",
		"token create x --principal= --principal=ci":             "ran",
		"acl role assign Owner ci --scope=":                      "error: --scope is empty",
		"acl role assign Owner ci --resource-group=":             "error: --resource-group is empty",
		"acl role assign Owner ci --resource-group= --scope=g":   "warning: --resource-group is empty",
		"acl role create r --actions=* --scope=,":                "error: --scope is empty",
		"acl role create r --actions=* --scope=g --scope=":       "warning: --scope has an empty item",
		"acl role create r --not-actions=a/read --not-actions=":  "error: --not-actions has an empty item",
		"gallery list --token=":                                  "error: --token is empty",
		"gallery list --token= --token-file=":                    "error: --token is empty",
		"gallery list --token=t --token-file=":                   "warning: --token-file is empty",
		"gallery list --address=":                                "warning: --address is empty",
		"gallery list --resource-group=":                         "warning: --resource-group is empty",
		"init --region=west --token=":                            "warning: --token is empty",
		"gallery update g --tag= --description=":                 "ran",
		"gallery update g --tag=a=b --tag=":                      "warning: --tag has an empty item",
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
