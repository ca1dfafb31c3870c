package agentcmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/agent"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/hosttoken"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/journal"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/clierr"
	"loggia/internal/filelock"
	"loggia/internal/hostfs"
	"loggia/internal/strictyaml"
)

// The paths of the packaged service.
const (
	defaultConfig = "/etc/loggia/agent.yaml"
	defaultState  = "/var/lib/loggia-agent"
)

// joiner is one run of loggia agent join.
type joiner struct {
	env          *cli.Env
	log          *slog.Logger
	name, path   string
	token        hosttoken.Token
	wanted       config // only what the flags set
	retryTimeout time.Duration
}

func join(env *cli.Env) *cobra.Command {
	j := joiner{env: env}
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Add this machine as a host, and write its agent's file",
		Args:  cobra.NoArgs,
		Long: `Check the platform, add this machine with a token of loggia host join-token, and write the agent's file with
the host's own credential. The token replaces the connection flags. If the file exists, the command changes nothing:
it proves the credential, and fails if the flags disagree with the file.`,
		Example: "  loggia agent join --token-file token --name berlin-1 --follow 'golden/*/stable' \\\n" +
			"    --driver directory --set path=/srv/images",
	}

	f := cmd.Flags()
	tokenFile := f.String("token-file", "", "file with the join token"+input.RequiredSuffix)
	f.StringVar(&j.name, "name", "", "name of the host"+input.RequiredSuffix)
	follow := f.StringSlice("follow", nil, "GALLERY/IMAGE/CHANNEL; IMAGE may be *"+input.RequiredSuffix)
	driverName := f.String("driver", "", "one of "+driverNames()+input.RequiredSuffix)
	settings := f.StringArray("set", nil, "KEY=VALUE for the driver or the file, such as path=/srv/images or keep=2")
	f.StringVar(&j.path, "config", defaultConfig, "the file to write; relative paths of --set start at its directory")

	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		j.log = journal.NewLogger("text", slog.LevelWarn, env.UI.Err)
		for _, flag := range connectionFlags {
			if f.Changed(flag) {
				return clierr.Usagef("--%s does not apply, since the join token says where to join; see loggia host join-token", flag)
			}
		}

		if j.token, err = param.ParseFile("--token-file", *tokenFile, hosttoken.Parse); err != nil {
			return err
		}
		if j.wanted, err = configOfFlags(*follow, *driverName, *settings); err != nil {
			return clierr.Usage(err)
		}
		if j.retryTimeout, err = env.Conn.RetryTimeout(); err != nil {
			return err
		}
		if j.path, err = filepath.Abs(j.path); err != nil {
			return err
		}

		return j.run(cmd.Context())
	}
	return cmd
}

func (j *joiner) run(ctx context.Context) error {
	if err := gallery.CheckHostName(j.name); err != nil {
		return err
	}
	step := j.create
	outcome := "Joined as %s, and wrote %s."
	_, missing := os.Lstat(j.path)
	if missing == nil {
		step = j.repeat
		outcome = "Already joined as %s, with %s. The token was not used, so the scope and labels are unchanged."
	}
	if err := step(ctx); err != nil {
		return err
	}
	if err := hostfs.CheckPrivate(j.path); err != nil {
		j.env.UI.Warnf("the file holds the host's credential, and %v", err)
	}
	start := "loggia agent --config " + output.ShellQuote(j.path)
	if j.path == defaultConfig {
		start = "systemctl enable --now loggia-agent (or, without the package: loggia agent)"
	}
	return j.env.UI.Print(map[string]any{"name": j.name, "config": j.path, "changed": missing != nil},
		output.Table{Wide: true, Rows: [][]string{{fmt.Sprintf(outcome, j.name, j.path)}, {"Start the agent with: " + start}}})
}

// create joins the cluster for the first time. It runs all local checks before it sends the request.
func (j *joiner) create(ctx context.Context) error {
	c := j.wanted
	c.Addresses = j.token.Addresses
	c.CA = j.token.OtherCAs + j.token.ClusterCAs
	c.Token = "pending"
	if j.path == defaultConfig {
		c.State = cmp.Or(c.State, defaultState)
	}
	c.State = cmp.Or(c.State, filepath.Base(j.path)+".state")
	if err := j.check(ctx, c); err != nil {
		return err
	}

	// The host's secret is on disk before the cluster learns it, so a later run can finish an interrupted one.
	pending, err := filelock.Acquire(ctx, j.path+".pending")
	if err != nil {
		return clierr.Usagef("--config: %w; run as root, or choose another file", err)
	}
	earlier, err := io.ReadAll(pending)
	if err == nil {
		err = j.resume(ctx, c, pending, earlier)
	}
	pending.Close()

	refusals := []gallery.Kind{gallery.ErrUnauthenticated, gallery.ErrConflict, gallery.ErrQuota, gallery.ErrLocked}
	if err != nil && !slices.Contains(refusals, gallery.KindOf(err)) {
		return fmt.Errorf("%w; it is safe to repeat the command", err)
	}
	if err == nil || len(earlier) == 0 {
		_ = os.Remove(pending.Name()) // harmless if it stays
	}
	return err
}

// resume joins with the secret that an earlier run has stored for this host name, or else appends a new secret to the pending
// file. In that file, each secret is followed by the hash of the host name, so that clones of a machine do not share a secret.
func (j *joiner) resume(ctx context.Context, c config, pending *os.File, earlier []byte) error {
	secret := make([]byte, 32)
	name := sha256.Sum256([]byte(j.name))
	if at := bytes.Index(earlier, name[:]); at >= len(secret) {
		return j.request(ctx, c, earlier[at-len(secret):at])
	}
	// A pending file of release 0.5.0 holds only the secret. If it is all zeros, it is the remains of a power failure.
	if len(earlier) == len(secret) && slices.Max(earlier) > 0 {
		if err := j.request(ctx, c, earlier); !errors.Is(err, gallery.ErrConflict) {
			return err
		}
	}
	_, _ = rand.Read(secret) // never fails
	_, err := pending.Write(slices.Concat(secret, name[:]))
	if err = cmp.Or(err, pending.Sync(), atomicfile.SyncDir(filepath.Dir(pending.Name()))); err != nil {
		return err
	}
	return j.request(ctx, c, secret)
}

// client returns an API client that retries failed requests, as other CLI commands do. The client of a running agent
// would not do here, because it leaves retries to its caller.
func (j *joiner) client(c config, token string) (*client.Client, error) {
	stallTimeout, err := connection.StallTimeout()
	if err != nil {
		return nil, err
	}
	return client.New(client.Options{
		Addresses:    c.Addresses,
		Token:        token,
		CAPEM:        c.CA,
		Agent:        "loggia/" + j.env.Version,
		RetryTimeout: j.retryTimeout,
		StallTimeout: stallTimeout,
		Notifier:     j.env.UI,
	})
}

// request asks the cluster to add the host, and writes the agent's file. The caller holds the lock on the pending file.
func (j *joiner) request(ctx context.Context, c config, secret []byte) error {
	if _, err := os.Lstat(j.path); err == nil {
		return j.conflict("was just written by another process")
	}

	cl, err := j.client(c, "")
	if err != nil {
		return err
	}
	defer cl.Close()

	joined, err := cl.JoinHost(ctx, v1.HostJoinRequest{Secret: j.token.Secret, Name: j.name, HostSecret: secret})
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && !errors.Is(err, gallery.ErrUnknownOutcome) {
		advice := "create a new token after a CA rotation, and with loggia host join-token --agent-ca for a load balancer"
		if !errors.As(err, new(x509.UnknownAuthorityError)) {
			advice = "check this machine's clock, and that the certificate names the token's address"
		}
		return &gallery.Error{Kind: gallery.ErrUnavailable,
			Message: fmt.Sprintf("the server's certificate does not match the token (%v); %s", rejected.Err, advice)}
	} else if err != nil {
		return err
	}

	c.Token = joined.Token
	if c.CA != "" {
		c.CA = j.token.OtherCAs
		for _, ca := range joined.CAs { // without those that were retired since the token's creation
			c.CA += ca
		}
	}

	text, err := strictyaml.Encode(c)
	if err != nil {
		return err
	}
	const header = "# The configuration of loggia agent on %s. It holds the host's credential.\n%s"
	return atomicfile.Write(j.path, fmt.Appendf(nil, header, j.name, text), 0o600)
}

// repeat handles a join when the agent's file already exists. It checks that the cluster accepts the file's credential,
// and that the file agrees with the flags.
func (j *joiner) repeat(ctx context.Context) error {
	var have config
	if _, err := strictyaml.DecodeFile(j.path, &have); err != nil || have.Token == "" {
		return j.conflict("exists, but is not the file of a host (%v)", cmp.Or(err, errors.New("it has no token")))
	}

	o, err := load(j.path, j.env.Version, j.log, nil)
	if err != nil {
		return clierr.Usage(err)
	}
	if o.Client, err = j.client(have, strings.TrimSpace(have.Token)); err != nil {
		return err
	}
	defer o.Client.Close()

	me, err := agent.Identify(ctx, o)
	known := slices.Clone(have.Addresses)
	for _, node := range me.Nodes {
		known = append(known, node.URL)
	}

	switch {
	case errors.Is(err, gallery.ErrUnauthenticated):
		return &gallery.Error{
			Kind:     gallery.ErrUnauthenticated,
			Resource: j.path,
			Message:  "its host was deleted or has a new credential; to join again, move the file away",
		}
	case err != nil:
		return fmt.Errorf("prove the credential in %s: %w. If the cluster of that file is lost, and the token is of a new cluster, "+
			"move the file away and join again", j.path, err)
	case me.Name != "host "+j.name:
		return j.conflict("belongs to %s", me.Name)
	case !slices.ContainsFunc(j.token.Addresses, func(a string) bool { return slices.Contains(known, a) }):
		return j.conflict("has none of the token's addresses, so it may be for another cluster")
	}
	if flag := disagreement(have, j.wanted); flag != "" {
		return j.conflict("disagrees with %s", flag)
	}
	return nil
}

func (j *joiner) conflict(format string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrConflict,
		Message: j.path + " " + fmt.Sprintf(format, args...) + "; join never changes a file, so edit it or pass another --config"}
}
