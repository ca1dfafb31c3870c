package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/printable"
)

const (
	checkOK      = "ok"
	checkWarning = "warning"
	checkFailed  = "failed"
	checkSkipped = "skipped"
)

type finding struct {
	Status  string `json:"status"`
	Check   string `json:"check"`
	Subject string `json:"subject"`
	Detail  string `json:"detail"`
	Advice  string `json:"advice,omitempty"`
}

// doctor collects findings.
type doctor struct {
	timeout  time.Duration
	findings []finding
}

func (d *doctor) add(status, check, subject, detail, advice string) {
	if status == checkOK {
		advice = ""
	}
	d.findings = append(d.findings, finding{status, check, subject, detail, advice})
}

// doctorCommands prints the findings of the cluster checks.
type doctorCommands struct{ *cli }

func (c doctorCommands) doctorCommand() *cobra.Command {
	var d doctor
	cmd := &cobra.Command{Use: "doctor", Short: "Check connectivity, certificates, clocks, quorum and stores",
		Long: `Check every node from this machine, and say what to do about each problem. Nothing is changed.
The exit code is 1 if a check failed. Warnings and skipped checks leave it at 0.`,
		Example: "  loggia doctor\n  loggia doctor --context prod -o json", GroupID: groupCluster, Args: cobra.NoArgs}
	cmd.Flags().DurationVar(&d.timeout, "timeout", 10*time.Second, "time limit of each request")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if d.timeout <= 0 {
			return usageError{fmt.Errorf("--timeout %v: must be positive", d.timeout)}
		}
		if err := errors.Join(d.run(cmd.Context(), c.cli), cmd.Context().Err()); err != nil {
			return err
		}
		return c.printFindings(d.findings)
	}
	return cmd
}

func (d *doctor) run(ctx context.Context, c *cli) error {
	anonymous, err := c.clientWith("") // resolves and validates the addresses and the CA file
	if err != nil {
		return err
	}
	anonymous.Close()
	prober, err := newProbeClient(c.cacert, d.timeout)
	if err != nil {
		return err
	}
	configured := nodeURLs(c.address)
	c.address = d.checkNodes(ctx, prober, configured, checkFailed)
	if len(c.address) == 0 {
		d.add(checkSkipped, "cluster", "quorum and stores", "no node is reachable", "")
		return nil
	}
	cl, err := c.client()
	if err != nil {
		d.add(checkFailed, "cluster", "token", err.Error(), loginAdvice)
		return nil
	}
	defer cl.Close()
	var status v1.Status
	if !d.fetch(ctx, "cluster", "quorum and stores", func(ctx context.Context) (err error) {
		status, err = cl.QueryStatus(ctx, v1.StatusQuery{Versions: v1.VersionsNone})
		return err
	}) {
		return nil
	}
	var others []string
	for _, m := range status.Members {
		if url := "https://" + m.Address; !slices.Contains(configured, url) {
			others = append(others, url)
		}
	}
	d.checkNodes(ctx, prober, others, checkWarning) // a client need not reach every node
	d.checkCluster(ctx, cl, status)
	return nil
}

func (d *doctor) checkCluster(ctx context.Context, cl *client.Client, status v1.Status) {
	if status.Leader == "" {
		d.checkQuorum(status, nil, nil)
		d.add(checkSkipped, "store", "all", "their state is not updated without a leader", "")
		return
	}
	var reports []v1.NodeKeys
	d.fetch(ctx, "certificate", "cluster CA", func(ctx context.Context) error {
		keys, err := cl.ClusterKeys(ctx)
		if status.ClusterVersion > command.FirstReleasedVersion { // older nodes send no report
			reports = keys.Nodes
		}
		if len(keys.CAs) > 0 {
			d.checkExpiry("cluster CA", keys.CAs[0].Expires, caWarningDays, `Rotate it: see "loggia operator ca --help".`)
		}
		return err
	})
	d.fetch(ctx, "quorum", "cluster", func(ctx context.Context) error {
		peers, err := cl.RaftPeers(ctx)
		if err == nil {
			d.checkQuorum(status, peers.Value, reports)
		}
		return err
	})
	d.fetch(ctx, "store", "all", func(ctx context.Context) error {
		stores, err := cl.Stores(ctx, "")
		for _, store := range stores.Value {
			d.checkStore(store)
		}
		return err
	})
	for _, region := range status.Regions {
		if len(region.Stores) == 0 {
			d.add(checkWarning, "store", region.Name, "the region has no store",
				"To keep images there, add one under stores in its nodes' configuration.")
		}
	}
}

const loginAdvice = `Run "loggia login", or pass a valid token with --token-file. ` +
	"The first node's data directory has one in admin.token."

// fetch runs a request within the timeout, and reports its failure as a finding.
func (d *doctor) fetch(ctx context.Context, check, subject string, request func(context.Context) error) bool {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	switch err := request(ctx); {
	case err == nil:
		return true
	case errors.Is(err, gallery.ErrUnauthenticated):
		d.add(checkFailed, check, "token", err.Error(), loginAdvice)
	case errors.Is(err, gallery.ErrForbidden):
		d.add(checkSkipped, check, subject, "your token may not read this", "Run the command with an operator's token.")
	case errors.Is(err, gallery.ErrNotFound), errors.Is(err, gallery.ErrNotAllowed):
		d.add(checkSkipped, check, subject, err.Error(), "Finish upgrading the cluster.")
	default:
		d.add(checkFailed, check, subject, err.Error(), "Read the node's log, or retry with a longer --timeout.")
	}
	return false
}

// checkQuorum also looks at which nodes sent their key report, because gossip is slow to declare a node dead.
func (d *doctor) checkQuorum(status v1.Status, peers []v1.RaftPeer, reports []v1.NodeKeys) {
	down := map[string]bool{}
	for _, m := range status.Members {
		if m.Alive != "alive" && m.ID != status.Node {
			down[m.ID] = true
			d.add(checkWarning, "gossip", m.Address, fmt.Sprintf("node %s in %s is %s", m.ID, m.Region, dash(m.Alive)),
				"Start it, and open its gossip port for TCP and UDP. If it is gone for good: loggia members remove "+m.ID)
		}
	}
	for _, report := range reports {
		if report.Error != "" && !down[report.ID] {
			down[report.ID] = true
			d.add(checkWarning, "connection", report.Region, "node "+report.ID+" does not respond to its peers: "+report.Error,
				"Start it, and open its TLS port to the other nodes.")
		}
	}
	voters, alive := 0, 0
	for _, peer := range peers {
		if peer.Voter {
			voters++
			if !down[peer.ID] {
				alive++
			}
		}
	}
	quorum := voters/2 + 1
	detail := fmt.Sprintf("%d of %d voters are alive; writes need %d", alive, voters, quorum)
	switch {
	case status.Leader == "":
		d.add(checkFailed, "quorum", "cluster", "no leader: writes fail, and reads may be stale",
			`Start or reconnect a majority of the voters. If they are lost for good, see "loggia operator recover --help".`)
	case voters < 3:
		d.add(checkWarning, "quorum", "cluster", detail,
			"Run 3 voters to survive the loss of one: loggia members join-token --region REGION --seat voter")
	case alive <= quorum:
		d.add(checkWarning, "quorum", "cluster", detail, "Bring the missing voters back before you restart any other.")
	default:
		d.add(checkOK, "quorum", "cluster", detail, "")
	}
}

func (d *doctor) checkStore(s v1.StoreStatus) {
	const spaceAdvice = "Add space or another store, or delete old versions."
	name, detail := s.Region+"/"+s.Name, strings.TrimSuffix(s.State+": "+s.Reason, ": ")
	if s.Total > 0 {
		detail += fmt.Sprintf(", %s of %s free", size(s.Free), size(s.Total))
	}
	switch {
	case s.State == "full":
		d.add(checkFailed, "store", name, detail, spaceAdvice)
	case s.State == "forbidden":
		d.add(checkFailed, "store", name, detail, "Fix its credentials or permissions, then reload the region's nodes.")
	case s.State != "ok":
		d.add(checkFailed, "store", name, detail, "Check that a node of the region runs and can reach "+s.Location+".")
	case s.Free < s.Total/10:
		d.add(checkWarning, "store", name, detail, spaceAdvice)
	default:
		d.add(checkOK, "store", name, detail, "")
	}
	if s.Damaged > 0 {
		d.add(checkFailed, "store", name, fmt.Sprintf("damaged replicas: %d", s.Damaged),
			"Run: loggia verify --region "+s.Region+" --repair")
	}
	if s.DrainError != "" {
		d.add(checkWarning, "store", name, "the drain is blocked: "+s.DrainError, "Add a store that can take its replicas.")
	}
	for _, warning := range s.Warnings {
		d.add(checkWarning, "store", name, warning, "Review the bucket's configuration.")
	}
}

func (c doctorCommands) printFindings(findings []finding) error {
	t := table{head: []string{"STATUS", "CHECK", "SUBJECT", "DETAIL"}}
	failed, advice := 0, ""
	for _, f := range findings {
		t.add(f.Status, f.Check, f.Subject, f.Detail)
		if f.Advice != "" {
			advice += printable.Line(fmt.Sprintf("- %s (%s): %s", f.Subject, f.Check, f.Advice)) + "\n"
		}
		if f.Status == checkFailed {
			failed++
		}
	}
	if err := c.print(findings, t); err != nil {
		return err
	}
	if advice != "" && (c.format == "table" || c.format == "") {
		fmt.Fprint(c.out, "\nWhat to do:\n", advice)
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d checks failed", failed, len(findings))
	}
	return nil
}
