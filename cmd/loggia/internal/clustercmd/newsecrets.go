package clustercmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/output"
	"loggia/internal/printable"
	"loggia/node/member"
	"loggia/node/recovery"
)

func addNewSecretsFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("new-secrets", false,
		"replace the cluster secret and all keys, and end all operator tokens, join tokens, logins and URLs")
}

// secretsList prints the items of a recovery.SecretsReport, and leaves out those of which the cluster has none.
type secretsList struct{ ui *output.Printer }

// maxListedNames limits the names in one item. The JSON output has all of them.
const maxListedNames = 20

func (l secretsList) item(text string) { fmt.Fprintln(l.ui.Err, "  - "+text) }

func (l secretsList) counted(n int, noun, advice string) {
	if n > 0 {
		l.item(printable.Count(n, noun) + ": " + advice)
	}
}

func (l secretsList) named(what string, names []string, advice string) {
	if len(names) == 0 {
		return
	}
	list := strings.Join(names[:min(len(names), maxListedNames)], ", ")
	if more := len(names) - maxListedNames; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	l.item(fmt.Sprintf("%s (%s): %s", what, printable.Line(list), advice))
}

// printEnded says what new secrets will end.
func printEnded(ui *output.Printer, r *recovery.SecretsReport) {
	fmt.Fprintln(ui.Err, "With new secrets, these stop working:")
	list := secretsList{ui}
	list.item("all other nodes: join them again, with empty data directories and their old stores and key files")
	list.named("operator tokens", r.Ends.OperatorTokens, "use the new admin.token")
	list.item("all logins and console sessions: log in again")
	list.counted(r.Ends.JoinTokens, "join token", "create new ones")
	list.counted(r.Ends.URLs, "download or SAS URL", "create new ones")
	list.named("the secrets of feeds", r.Ends.Feeds, "get the new ones with loggia feed show")
	list.named("mirrors that an operator token has created", r.Ends.Mirrors, "create them again, or apply their gallery file")
	list.named("running deployments", r.Ends.Deployments, "start them again")
}

// printKept says what is left to do after the secrets were replaced. r is nil if they were not.
func printKept(ui *output.Printer, r *recovery.SecretsReport, dir member.Dir) {
	if r == nil {
		return
	}
	fmt.Fprintln(ui.Err, "The secrets were replaced. Loggia cannot replace these:")
	list := secretsList{ui}
	list.named("the credentials of stores", r.Keeps.Stores, "replace those that the thief may have, before you start the node")
	list.item("other secrets in the nodes' configurations: backup and activity destinations, Vault, proxies and tls.key_file")
	list.named("the keys of regions", r.Keeps.RegionKeys, "add a new key, then run loggia encryption-set rotate")
	list.named("the data keys of encryption sets", r.Keeps.EncryptionSets, "publish later versions with new sets")
	list.named("the client secrets of issuers", r.Keeps.Issuers, "replace them at the provider")
	const review = "still valid, so review those that were created after the theft"
	list.counted(r.Keeps.PrincipalTokens, "principal token", review)
	list.counted(r.Keeps.ClientSecrets, "client secret", review)
	list.counted(r.Keeps.Hosts, "host credential", review)
	fmt.Fprintf(ui.Err, "Hosts and clients still trust the old CA, so the thief can pose as the cluster to them. Give clients %s, "+
		"then run: loggia operator ca activate, and loggia operator ca retire\n", dir.CAFile())
	fmt.Fprintln(ui.Err, "Earlier backups have the old secrets, so make a new one. For all steps, see: loggia help stolen")
}
