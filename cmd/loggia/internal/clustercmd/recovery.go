package clustercmd

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/spf13/cobra"

	"loggia/cluster/port"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/internal/rescuecmd"
	"loggia/cmd/loggia/internal/servercmd"
	"loggia/cmd/loggia/workflow/param"
	"loggia/fsm/command"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/node"
	"loggia/node/member"
	"loggia/node/recovery"
)

func restoreCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a cluster from a backup after losing all nodes",
		Args:  cobra.ExactArgs(1),
		Long: `Create a single-node cluster from a backup. This command takes the options of "loggia server". The data
directory must be empty and the region must exist in the backup. Then start the node and join others to it.
FILE may be - for standard input.

A backup lacks later releases and revocations, so the restored cluster holds downloads, and hosts keep what they
have. Run "loggia operator takeover", and then "loggia operator downloads resume".

Restore only if no node survives, or you will have two clusters (split brain). If a node survives, use
"loggia operator recover".

After a theft, --new-secrets replaces the cluster secret and all keys; see "loggia help stolen". Do not use it
for a drill. With or without it, the nodes leave alone a store that the original cluster says it has in service.`,
	}
	options := servercmd.NodeFlags(cmd)
	addIdentityFlag(cmd)
	hold := cmd.Flags().Bool("hold-downloads", true, holdDownloadsUsage)
	newSecrets := addNewSecretsFlag(cmd)
	force := cmd.Flags().Bool("force", false, "with --new-secrets: take over the stores even if a node of the original cluster uses them")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *force && !*newSecrets {
			return clierr.Usagef("--force needs --new-secrets, because it is for stolen nodes; otherwise stop the original cluster")
		}
		o, err := options()
		if err != nil {
			return clierr.Usage(err)
		}
		from, name, err := openBackup(env.UI, cmd, args[0])
		if err != nil {
			return err
		}
		defer from.Close()
		board := progress.NewTransient(env.UI.Err)
		with := recovery.RestoreOptions{HoldDownloads: *hold, NewSecrets: *newSecrets, Force: *force}
		with.Announce = func(r *recovery.SecretsReport) {
			board.Close()
			printEnded(env.UI, r)
		}
		r, err := node.Restore(o, env.Version, board.Reader("restore", from, from.size), slog.New(slog.DiscardHandler), with)
		board.Close()
		if err != nil {
			return fmt.Errorf("restore %s: %w", name, err)
		}
		t := output.Table{Head: []string{"CLUSTER", "NODE", "REGION", "LAST WRITE"}}
		t.Add(string(r.Cluster), string(r.Node), o.Region, printable.Time(r.Written))
		if err := env.UI.Print(r, t); err != nil {
			return err
		}
		printNextSteps(env.UI, r.TokenFile, *hold)
		printKept(env.UI, r.NewSecrets, member.Dir(o.Data))
		return nil
	}
	return cmd
}

func recoverCommand(ui *output.Printer) *cobra.Command {
	var data string
	var lost []string
	var sure, force bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover the cluster from one node after a permanent loss of quorum",
		Args:  cobra.NoArgs,
		Long: `A cluster without a quorum cannot accept writes. This command restarts it from one surviving node's state.
Other survivors follow that node once it runs. Lost nodes are removed, and stop when they reach a survivor.
Until then they can form a second cluster, so never start them with their old data directories. The command
also continues a cluster whose nodes have stopped because they were reverted to a VM snapshot.

The command first dials all members, and refuses if one of them has a leader. A quorum that was running
during the recovery stops only if this node was one of its voters and has all of its changes. Otherwise both
clusters report a problem when they meet, and a recovered non-voter holds its requests.

Stop the node and run this on its machine, as its user. Without --yes, the command only prints its plan and
the node's last Raft entry. Recover the survivor with the highest term, then the highest index.
Writes that reached only the lost nodes are lost. If the log is damaged, the recovery continues from the entry
before the damage, and the plan lists the later writes. If the node may lack a write, the cluster holds
downloads until you run "loggia operator takeover" and "loggia operator downloads resume".

After a theft, stop all nodes and add --new-secrets, which replaces the cluster secret and all keys. The other
nodes are removed, and join again with their stores; see "loggia help stolen".`,
	}
	f := cmd.Flags()
	f.StringVar(&data, "data", param.Getenv("LOGGIA_SERVER_DATA", ""), "the node's data directory (LOGGIA_SERVER_DATA)")
	f.StringSliceVar(&lost, "lost", nil, "ids of permanently lost nodes, or names of regions that lost all their nodes")
	f.BoolVar(&sure, "yes", false, "apply the recovery instead of printing the plan")
	f.BoolVar(&force, "force", false, "recover even if another member responds and has a leader; this can leave two clusters")
	hold := f.Bool("hold-downloads", false, holdDownloadsUsage+" (default: if the node may lack a write)")
	newSecrets := addNewSecretsFlag(cmd)
	cmd.RunE = func(*cobra.Command, []string) (err error) {
		if data == "" {
			return clierr.Usagef("--data is required: the node's data directory")
		}
		done := progress.Waiting(ui.Err, "processing the Raft log")
		defer done()
		s, err := recovery.Open(member.Dir(data), slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		plan := s.Plan
		if *newSecrets {
			plan = s.PlanNewSecrets
		}
		p, err := plan(lost)
		if err != nil {
			return err
		}
		if f.Changed("hold-downloads") {
			p.HoldDownloads = *hold
		}
		var refusal error
		if !force {
			refusal = s.CheckLeaderless(cmd.Context(), port.Network{}, p)
		}
		if sure && refusal != nil {
			return refusal
		}
		if p.NewSecrets != nil {
			done()
			printEnded(ui, p.NewSecrets)
		}
		if sure {
			if err := s.Recover(p); err != nil {
				return fmt.Errorf("recover: %w", err)
			}
		}
		done()
		if refusal != nil {
			ui.Warnf("%v", refusal)
		}
		return printRecovery(ui, p, sure, member.Dir(data))
	}
	return cmd
}

// printRecovery prints a recovery plan and says whether it was applied.
func printRecovery(ui *output.Printer, p recovery.Plan, done bool, dir member.Dir) error {
	t := output.Table{Head: []string{"NODE", "REGION", "ADDRESS", "VOTED", "NOW"}}
	for _, m := range p.Members {
		t.Add(string(m.ID), string(m.Region), m.Address, output.YesNo(m.Voter), string(m.Fate))
	}
	if err := ui.Print(p, t); err != nil {
		return err
	}
	fmt.Fprintf(ui.Err, "last entry: term %d, index %d; last write %s\n", p.Term, p.Index, printable.Time(p.Written))
	nonVoter := slices.ContainsFunc(p.Members, func(m recovery.Member) bool { return m.Fate == recovery.Leads && !m.Voter })
	if nonVoter && p.NewSecrets == nil {
		ui.Warnf("this node had no vote, so it cannot tell lost voters from a failed link. If their quorum is running, it keeps " +
			"running, and this node holds downloads and writes once they meet")
	}
	if p.RaisesVersionFrom != 0 {
		ui.Warnf("this recovery raises the cluster version from %d to %d, so upgrade the other survivors before you start them",
			p.RaisesVersionFrom, command.FloorVersion)
	}
	if p.LostEntries > 0 {
		ui.Warnf("entry %d cannot be read, so this recovery loses entries %[1]d to %d: everything after the last write above. "+
			"A backup or another node may have them. The recovery keeps a copy of the old log in %s",
			p.Index+1, p.Index+p.LostEntries, dir.Raft())
	}
	for _, w := range p.LostWrites {
		ui.Notef("lost: entry %d, %s, by %s: %s %s", w.Index, printable.Time(w.Time), w.Caller, w.Operation, w.Resource)
	}
	if !done {
		if p.HoldDownloads {
			ui.Notef("this recovery holds downloads until you run: loggia operator downloads resume")
		} else {
			ui.Notef("this recovery does not hold downloads, so hosts follow the recovered state at once")
		}
		fmt.Fprintln(ui.Err, "nothing was changed; add --yes to apply this plan")
		return nil
	}
	printNextSteps(ui, dir.TokenFile(), p.HoldDownloads)
	printKept(ui, p.NewSecrets, dir)
	return nil
}

// afterRecovery is the format of the instructions that follow a recovery or restore. Its argument is the path of the
// operator token.
const afterRecovery = `done: start the node. An operator token is in %s
The stores may know of later versions, revocations, settings and keys. List them with: loggia operator takeover
Retention and expiry are on hold. Repeat any lost locks, then run: loggia operator expiry resume (first with --dry-run)
Garbage collection is off until you run: loggia operator gc on
`

const holdDownloadsUsage = `serve no version to hosts until "loggia operator downloads resume", ` +
	"so that you can repeat lost revocations first"

// printNextSteps tells the operator what to do after a recovery or restore.
func printNextSteps(ui *output.Printer, tokenFile string, downloadsHeld bool) {
	fmt.Fprintf(ui.Err, afterRecovery, tokenFile)
	fmt.Fprintln(ui.Err, rescuecmd.AccessNotice)
	if downloadsHeld {
		fmt.Fprintln(ui.Err, "Downloads are on hold. Repeat any lost revocations, then run: loggia operator downloads resume")
	} else {
		fmt.Fprintln(ui.Err, "Downloads are not on hold, so hosts follow the recovered state as soon as the node starts")
	}
}
