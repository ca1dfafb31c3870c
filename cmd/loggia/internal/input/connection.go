package input

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/textinput"
)

// AddConnectionFlags adds the global flags that select the cluster, the credentials and the scope. Their defaults only
// show in the help which values connection.New takes from variables.
func AddConnectionFlags(root *cobra.Command, conn *connection.Settings) {
	f := root.PersistentFlags()
	f.String("subscription", param.Getenv("LOGGIA_SUBSCRIPTION", ""),
		"subscription of galleries and snapshots, by name or id (LOGGIA_SUBSCRIPTION; default: your own)")
	f.StringP("resource-group", "g", param.Getenv("LOGGIA_RESOURCE_GROUP", ""),
		`resource group of galleries and snapshots (LOGGIA_RESOURCE_GROUP; new ones go to "default")`)
	f.StringSlice("address", textinput.List(param.Getenv("LOGGIA_ADDRESS", "")), "https URLs of nodes (LOGGIA_ADDRESS)")
	f.String("token", "", "access token (LOGGIA_TOKEN)")
	f.String("token-file", param.Getenv("LOGGIA_TOKEN_FILE", ""),
		"file with the access token; a running command picks up a new one (LOGGIA_TOKEN_FILE)")
	f.String("cacert", param.Getenv("LOGGIA_CACERT", ""), "CA certificate file of the cluster (LOGGIA_CACERT)")
	f.String("context", param.Getenv("LOGGIA_CONTEXT", ""), "saved context to use (LOGGIA_CONTEXT)")

	// Shell completion parses the flags after all hooks have run, so each flag takes effect as it is parsed.
	var choices connection.Choices
	for name, choice := range map[string]**string{
		"subscription": &choices.Subscription, "resource-group": &choices.ResourceGroup, "token": &choices.Token,
		"token-file": &choices.TokenFile, "cacert": &choices.CACert, "context": &choices.Context,
	} {
		value := f.Lookup(name).Value
		f.Lookup(name).Value = observedFlag{value, func() {
			*choice = new(value.String())
			conn.Choose(choices)
		}}
	}
	address := f.Lookup("address")
	list := address.Value.(pflag.SliceValue)
	address.Value = observedList{observedFlag{address.Value, func() {
		choices.Addresses = new(list.GetSlice())
		conn.Choose(choices)
	}}, list}
}

// observedFlag calls changed after each value that the user gives.
type observedFlag struct {
	pflag.Value
	changed func()
}

func (f observedFlag) Set(text string) error {
	defer f.changed()
	return f.Value.Set(text)
}

type observedList struct {
	observedFlag
	pflag.SliceValue
}
