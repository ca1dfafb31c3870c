// Package doctor checks a cluster from a client machine and gives advice for each problem.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/publicci"
	"loggia/node/health"
)

// The values of Finding.Status.
const (
	OK      = "ok"
	Warning = "warning"
	Failed  = "failed"
	Skipped = "skipped"
)

// Finding is the result of one check.
type Finding struct {
	Status  string `json:"status"`
	Check   string `json:"check"`
	Subject string `json:"subject"`
	Detail  string `json:"detail"`
	Advice  string `json:"advice,omitempty"`

	Since time.Time `json:"since,omitzero"` // of a problem that a node reports

	// These are as in v1.Problem, and absent for a check that only the doctor makes.
	ID       string `json:"id,omitempty"`
	Code     string `json:"code,omitempty"`
	CausedBy string `json:"causedBy,omitempty"`
	Runbook  string `json:"runbook,omitempty"`
}

// doctor collects findings.
type doctor struct {
	timeout  time.Duration
	findings []Finding
}

func (d *doctor) add(status, check, subject, detail, advice string) {
	if status == OK {
		advice = ""
	}
	d.findings = append(d.findings, Finding{Status: status, Check: check, Subject: subject, Detail: detail, Advice: advice})
}

// Options say how to reach the cluster.
type Options struct {
	Addresses []string      // https URLs
	Fallbacks []string      // further nodes, which are tried if no address responds
	CACert    string        // file; empty for the system's roots
	Timeout   time.Duration // of each request
	// Connect returns an authenticated client of the nodes that responded.
	Connect func(reachable []string) (*client.Client, error)
}

// Run checks a cluster and changes nothing. Problems of the cluster are findings, not errors.
func Run(ctx context.Context, o Options) ([]Finding, error) {
	d := doctor{timeout: o.Timeout}
	err := d.run(ctx, o)
	return d.findings, errors.Join(err, ctx.Err())
}

func (d *doctor) run(ctx context.Context, o Options) error {
	prober, err := newProbeClient(o.CACert, d.timeout)
	if err != nil {
		return err
	}

	reachable := d.checkNodes(ctx, prober, o.Addresses, Failed)
	probed := o.Addresses
	if len(reachable) == 0 {
		reachable = d.checkNodes(ctx, prober, o.Fallbacks, Warning)
		probed = slices.Concat(o.Addresses, o.Fallbacks)
	}
	if len(reachable) == 0 {
		d.add(Skipped, "cluster", "quorum and stores", "no node is reachable", "")
		return nil
	}

	cl, err := o.Connect(reachable)
	if err != nil {
		d.add(Failed, "cluster", "token", err.Error(), loginAdvice)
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
		if url := "https://" + m.Address; !slices.Contains(probed, url) {
			others = append(others, url)
		}
	}
	d.checkNodes(ctx, prober, others, Warning) // a client need not reach every node
	d.checkCluster(ctx, cl, status)
	d.prependProblems(status.Problems)
	d.withdrawRecoveryAdvice()
	return nil
}

// clusterChecks run in this order, if the cluster has a leader.
var clusterChecks = []func(*doctor, context.Context, *client.Client, v1.Status){
	(*doctor).checkConsensus,
	(*doctor).checkClusterTime,
	(*doctor).checkStores,
	(*doctor).checkSharing,
	(*doctor).checkBackups,
	(*doctor).checkIssuers,
}

func (d *doctor) checkCluster(ctx context.Context, cl *client.Client, status v1.Status) {
	if status.Leader == "" {
		d.checkQuorum(status, nil, nil)
		d.add(Skipped, "store", "all", "their state is not updated without a leader", "")
		return
	}
	for _, check := range clusterChecks {
		check(d, ctx, cl, status)
	}
}

const loginAdvice = `Run "loggia login", or pass a valid token with --token-file. ` +
	"The first node's data directory has one in admin.token, and `loggia operator issue-token` makes one on any node."

// fetch runs a request within the timeout, and reports its failure as a finding.
func (d *doctor) fetch(ctx context.Context, check, subject string, request func(context.Context) error) bool {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	switch err := request(ctx); {
	case err == nil:
		return true
	case errors.Is(err, gallery.ErrUnauthenticated):
		d.add(Failed, check, "token", err.Error(), loginAdvice)
	case errors.Is(err, gallery.ErrForbidden):
		d.add(Skipped, check, subject, "your token may not read this", "Run the command with an operator's token.")
	case errors.Is(err, gallery.ErrNotFound), errors.Is(err, gallery.ErrNotAllowed):
		d.add(Skipped, check, subject, err.Error(), "Finish upgrading the cluster.")
	default:
		d.add(Failed, check, subject, err.Error(), "Read the node's log, or retry with a longer --timeout.")
	}
	return false
}

// openIssuer reports whether an issuer automatically creates a user for anyone's job on a public CI service, which earlier
// releases accepted. The Finding is the warning to show in that case.
func openIssuer(i v1.Issuer) (Finding, bool) {
	return Finding{
			Status:  Warning,
			Check:   "issuer",
			Subject: i.Name,
			Detail:  fmt.Sprintf("--auto-create makes a user of any stranger's CI job at %s", i.URL),
			Advice: fmt.Sprintf(`Run "loggia acl issuer remove %s", and give CI access with "loggia acl principal federation add".`,
				i.Name),
		},
		i.AutoCreate && publicci.IsIssuer(i.URL)
}

func (d *doctor) checkIssuers(ctx context.Context, cl *client.Client, _ v1.Status) {
	var issuers v1.List[v1.Issuer]
	d.fetch(ctx, "issuer", "all", func(ctx context.Context) (err error) {
		issuers, err = cl.Issuers(ctx)
		return err
	})
	for _, i := range issuers.Value {
		if finding, open := openIssuer(i); open {
			d.findings = append(d.findings, finding)
		}
	}
}

func (d *doctor) checkBackups(_ context.Context, _ *client.Client, status v1.Status) {
	if status.NoBackups {
		d.add(Warning, "backup", "cluster", "no node has a destination for backups, so losing all nodes loses tokens, roles and hosts",
			"Set backups.directory or backups.s3 in a node's configuration, and restart it.")
	}
}

func (d *doctor) checkStores(ctx context.Context, cl *client.Client, status v1.Status) {
	d.fetch(ctx, "store", "all", func(ctx context.Context) error {
		stores, err := cl.Stores(ctx, "")
		for _, store := range stores.Value {
			d.checkStore(store)
		}
		return err
	})
	for _, region := range status.Regions {
		configured := func(p v1.Problem) bool { return p.Code == health.StoreUnopened.Code && p.Region == region.Name }
		if len(region.Stores) == 0 && !region.Witness && !slices.ContainsFunc(status.Problems, configured) {
			d.add(Warning, "store", region.Name, "the region has no store",
				"To keep images there, add one under stores in its nodes' configuration. If they only vote, set witness: true.")
		}
	}
}

func (d *doctor) checkStore(s v1.StoreStatus) {
	problems := health.StoreProblems(s)
	detail := health.StoreDetail(s.Store)
	if s.Unreachable {
		d.add(Warning, "store", s.Region+"/"+s.Name, "unreachable: its nodes do not respond", "Unless they are restarting, start one.")
	} else if len(problems) == 0 || problems[0].Detail != detail && problems[0].Code != health.StoreLow.Code {
		d.add(OK, "store", s.Region+"/"+s.Name, detail, "")
	}
	for _, p := range problems {
		d.addProblem(p)
	}
}

func findingOf(p v1.Problem) Finding {
	return Finding{
		Status:   p.Severity,
		Check:    p.Check,
		Subject:  p.Subject,
		Detail:   p.Detail,
		Advice:   p.Advice,
		Since:    p.Since,
		ID:       p.ID,
		Code:     p.Code,
		CausedBy: p.CausedBy,
		Runbook:  p.Runbook,
	}
}

func (d *doctor) addProblem(p v1.Problem) { d.findings = append(d.findings, findingOf(p)) }

// prependProblems puts the problems that the cluster reports before the doctor's own findings, in the cluster's order.
// It removes the doctor's findings that duplicate one of them.
func (d *doctor) prependProblems(problems []v1.Problem) {
	var listed []Finding
	for _, p := range problems {
		listed = append(listed, findingOf(p))
		d.findings = slices.DeleteFunc(d.findings, func(f Finding) bool { return f.ID == p.ID })
	}
	d.findings = append(listed, d.findings...)
}
