package node

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"time"

	"loggia/blobstore/s3"
	"loggia/cluster/membership"
	"loggia/internal/textinput"
	"loggia/internal/trustedproxy"
	"loggia/node/config"
	"loggia/node/controller/backup"
	"loggia/node/data/keyring"
	"loggia/node/member"
)

// noRestartNeeded matches the keys that a reload applies, and those that matter only before the first start.
var noRestartNeeded = regexp.MustCompile(`^(log\.level|hosts.*|imports\..*|trusted_proxies.*|tls\..*|` +
	`cluster\.(bootstrap|token|token_file)|` +
	`stores\[\d+]\.s3\.((access|secret)_key(_env)?|session_token_env|credentials_file|profile|` +
	`web_identity_token_file|role_arn|sts_endpoint|instance_role_endpoint))$`)

// Reload applies new host names, trusted proxies, certificate files, store credentials and import rules. It returns the
// changed keys that need a restart. It changes nothing if a file is unusable. The log level is left to the
// caller, who owns the logger.
func (n *Node) Reload(o config.Options) (needRestart []string, err error) {
	if err := errors.Join(o.Validate(), checkHosts(o.Hosts), checkFiles(o)); err != nil {
		return nil, err
	}
	n.reloaded.mu.Lock()
	defer n.reloaded.mu.Unlock()
	applied := n.config
	applied.Hosts = o.Hosts
	applied.TLS = o.TLS
	n.reloaded.options.Store(&applied)
	err = errors.Join(n.installKeys(n.machine.View().Cluster(), hosts(applied)), n.loadAPICertificate(o.TLS),
		n.setTrustedProxies(o.TrustedProxies), n.stores.ReloadCredentials(o.Stores), n.web.Reload(o.Imports))
	return slices.DeleteFunc(config.ChangedKeys(n.config, o), noRestartNeeded.MatchString), err
}

// CheckConfig verifies the files, variables and data directory that the options refer to. It writes nothing and
// opens no connection, so it is safe beside a running node.
func CheckConfig(o config.Options) error {
	return errors.Join(checkHosts(o.Hosts), checkFiles(o), backup.CheckConfig(o), checkMembership(withPendingBootstrap(o)))
}

var hostName = regexp.MustCompile(`^(\*\.)?[\w-]+(\.[\w-]+)*\.?$`)

// checkHosts reports entries that no client could match. At start they cause only a warning, because earlier
// releases ran with them.
func checkHosts(hosts []string) error {
	for i, host := range hosts {
		if host != "" && net.ParseIP(host) == nil && (len(host) > 253 || !hostName.MatchString(host)) {
			return fmt.Errorf("hosts[%d]: %.64q: must be an IP address or an ASCII DNS name, without scheme or port", i, host)
		}
	}
	return nil
}

func checkFiles(o config.Options) error {
	cert, err := member.LoadAPICertificate(o.TLS.CertFile, o.TLS.KeyFile, nil)
	errs := []error{err, cert.CheckValidity(time.Now()), keyring.CheckFiles(o.Encryption, o.Data)}
	report := func(key string, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", key, err))
		}
	}

	for i, store := range o.Stores {
		if store.Kind == "s3" {
			_, err := s3.Open(store.S3.Options())
			report(fmt.Sprintf("stores[%d]", i), err)
		} else if info, err := os.Stat(store.Path); err == nil && !info.IsDir() {
			report(fmt.Sprintf("stores[%d].path", i), fmt.Errorf("%s is not a directory", store.Path))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(o.Imports.Accounts)) {
		if bucket := o.Imports.Accounts[name].S3; bucket != nil {
			_, err := s3.Open(bucket.Options())
			report("imports.accounts."+name, err)
		}
	}

	if o.Imports.CAFile != "" {
		text, err := textinput.ReadFile(o.Imports.CAFile)
		if err == nil && !x509.NewCertPool().AppendCertsFromPEM(text) {
			err = fmt.Errorf("%s holds no PEM certificate", o.Imports.CAFile)
		}
		report("imports.ca_file", err)
	}

	return errors.Join(errs...)
}

// checkMembership verifies that the node is a member of a cluster, or is told how to become one.
func checkMembership(o config.Options) error {
	id, err := member.Dir(o.Data).Load()
	switch {
	case err == nil && string(id.Region) != o.Region:
		return fmt.Errorf("region: %q: this data directory belongs to region %s; use an empty directory to change regions, "+
			"or correct node.json there if the node was never in that region",
			o.Region, id.Region)
	case !errors.Is(err, member.ErrNone):
		return err
	case o.Cluster.Bootstrap:
		return nil
	case len(o.Cluster.Join) == 0:
		return errors.New("cluster: the node has no state yet: set cluster.bootstrap, or cluster.join with a token; " +
			"if it lost its data directory, join it to the remaining nodes or restore a backup")
	}
	token, err := o.JoinToken()
	if err != nil {
		return err
	}
	if token == "" {
		return errors.New(`cluster: the join token is empty; create one with "loggia members join-token" ` +
			"and put it in cluster.token or cluster.token_file")
	}
	_, err = membership.Parse(token)
	return err
}

// setTrustedProxies applies trusted_proxies to new connections and requests.
func (n *Node) setTrustedProxies(entries []string) error {
	list, err := trustedproxy.Parse(entries)
	if err != nil {
		return fmt.Errorf("trusted_proxies: %w", err)
	}
	n.proxies.Store(&list)
	return nil
}

func (n *Node) trustsProxy(peer net.Addr) bool { return n.proxies.Load().Trusts(peer.String()) }

// behindProxies gives next the address and host of the client instead of a trusted proxy's.
func (n *Node) behindProxies(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, n.proxies.Load().Resolve(r))
	})
}
