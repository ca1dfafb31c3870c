package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"loggia/cluster/pki"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/node/member"
)

// certificateCheckInterval is how often the node checks its certificate's age and the operator's files.
const certificateCheckInterval = 5 * time.Second

// reloadable is the part of a node's setup that changes while it runs.
type reloadable struct {
	mu      sync.Mutex // serializes changes
	options atomic.Pointer[config.Options]
	apiCert atomic.Pointer[member.APICertificate] // nil unless tls.cert_file is set
}

// renewAtStart replaces an expired or outdated certificate without waiting for a leader, which the node could
// not reach with it.
func (n *Node) renewAtStart(context.Context) error {
	if err := checkHosts(n.config.Hosts); err != nil {
		n.log.Warn("invalid host name", "error", err)
	}
	cluster := n.machine.View().Cluster()
	if cluster == nil {
		// An older release kept the CA key only in the log. It is safe to take from an entry that is not known
		// to be committed, because the first node creates the CA before it writes any entry.
		data, err := n.raft.raft.OldestCommand()
		if err != nil {
			return err
		}
		if entry, err := command.Decode(data); err == nil {
			if first, ok := entry.Body.(*command.ClusterInit); ok {
				cluster = &first.Cluster
			}
		}
	}
	if err := n.dir.Check(n.id, cluster); err != nil {
		return err
	}
	err := n.credentials.Update(cluster, hosts(n.config))
	if n.credentials.Current().Cert.Leaf == nil {
		return err
	}
	return nil // maintainCertificates retries and logs any failure
}

// maintainCertificates renews certificates and installs rotated keys until ctx ends.
func (n *Node) maintainCertificates(ctx context.Context) error {
	var lastFailure string
	for ctx.Err() == nil {
		view, watch := n.machine.Watched()
		n.reloaded.mu.Lock()
		options := n.reloaded.options.Load()
		err := errors.Join(n.installKeys(view.Cluster(), hosts(*options)), n.loadAPICertificate(options.TLS))
		n.reloaded.mu.Unlock()
		if err = errors.Join(err, n.reloaded.apiCert.Load().CheckValidity(time.Now())); err == nil {
			lastFailure = ""
		} else if err.Error() != lastFailure {
			lastFailure = err.Error()
			n.log.Error("certificate check failed; the current certificates stay in use", "error", err)
		}
		interval, cancel := context.WithTimeout(ctx, certificateCheckInterval)
		_ = watch.Wait(interval) // a change and a timeout both lead to the next check
		cancel()
	}
	return nil
}

func (n *Node) installKeys(cluster *gallery.Cluster, hosts []string) error {
	if err := n.credentials.Update(cluster, hosts); err != nil {
		return err
	}
	keys, err := n.credentials.GossipKeys()
	if err != nil {
		return err
	}
	if err := n.gossip.SetKeys(keys); err != nil {
		return err
	}
	n.credentials.MarkInstalled()
	return nil
}

// loadAPICertificate reads the operator's files. An expired certificate never replaces a valid one, but it does
// not keep the node from starting: the cluster needs the node's vote.
func (n *Node) loadAPICertificate(files config.TLS) error {
	current := n.reloaded.apiCert.Load()
	loaded, err := member.LoadAPICertificate(files.CertFile, files.KeyFile, current)
	if err != nil || loaded == current {
		return err
	}
	if err := loaded.CheckValidity(time.Now()); err != nil && current != nil {
		return err
	}
	n.reloaded.apiCert.Store(loaded)
	if loaded != nil {
		n.log.Info("API certificate loaded", "file", files.CertFile, "names", loaded.Leaf.DNSNames,
			"expires", loaded.Leaf.NotAfter)
	}
	return nil
}

// certificateFor selects the certificate for a client that is not a member. nil means the node's own.
func (n *Node) certificateFor(hello *tls.ClientHelloInfo) *tls.Certificate {
	if cert := n.credentials.JoinCertificate(hello); cert != nil {
		return cert
	}
	if cert := n.reloaded.apiCert.Load(); cert != nil && cert.Serves(hello.ServerName, n.credentials.Current().Cert.Leaf) {
		return &cert.Certificate
	}
	return n.exposedCACertificate()
}

// exposedCACertificate returns nil unless the active CA is exposed. The certificate is not stored, and a client can connect
// before renewAtStart has issued it.
func (n *Node) exposedCACertificate() *tls.Certificate {
	if ca := n.credentials.Keyring().CA.Active; ca != nil && ca.Exposed && n.credentials.ClientCertificate() == nil {
		_ = n.credentials.Update(nil, hosts(*n.reloaded.options.Load())) // maintainCertificates reports a failure
	}
	return n.credentials.ClientCertificate()
}

// hasHost reports whether one of the node's certificates names host.
func (n *Node) hasHost(host string) bool {
	cert := n.reloaded.apiCert.Load()
	return slices.Contains(hosts(*n.reloaded.options.Load()), host) || cert != nil && cert.Lists(host)
}

var certificateExpiry = prometheus.NewDesc("loggia_certificate_expiry_timestamp_seconds",
	"When a certificate in use expires, in Unix time: the node's, the active CA's, or the operator's for the API.",
	[]string{"certificate"}, nil)

func (n *Node) collectCertificateExpiry(out chan<- prometheus.Metric) {
	credentials := n.credentials.Current()
	certs := map[string]*x509.Certificate{"node": credentials.Cert.Leaf, "ca": credentials.CA}
	if active := n.credentials.Keyring().CA.Active; active != nil {
		if cert, err := pki.ParseCert(active.Cert); err == nil { // not its extension, which would end the alert
			certs["ca"] = cert
		}
	}
	if cert := n.reloaded.apiCert.Load(); cert != nil {
		certs["api"] = cert.Leaf
	}
	for name, cert := range certs {
		out <- prometheus.MustNewConstMetric(certificateExpiry, prometheus.GaugeValue, float64(cert.NotAfter.Unix()), name)
	}
}
