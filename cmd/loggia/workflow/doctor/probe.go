package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/internal/clierr"
	"loggia/internal/httpclient"
	"loggia/internal/printable"
	"loggia/internal/textinput"
	"loggia/node/auth/tokens"
)

const (
	certificateWarningDays = 14
	caWarningDays          = 90
	clockWarning           = 5 * time.Second
)

// newProbeClient returns a client for /readyz. It sends no token.
func newProbeClient(caFile string, timeout time.Duration) (*http.Client, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		pem, err := textinput.ReadFile(caFile)
		if err != nil {
			return nil, err
		}
		conf.RootCAs = x509.NewCertPool()
		if !conf.RootCAs.AppendCertsFromPEM(pem) {
			return nil, clierr.Usagef("--cacert %q: must be a regular file with a certificate", caFile)
		}
	}
	options := httpclient.Options{Proxy: httpclient.EnvironmentProxy, Dial: httpclient.Dial(&net.Dialer{}), TLS: conf}
	return &http.Client{
		Timeout:       timeout,
		Transport:     httpclient.Unpooled(options),
		CheckRedirect: httpclient.NoRedirects,
	}, nil
}

// checkNodes probes nodes in parallel and returns those that responded. The others get the status ifUnreachable.
func (d *doctor) checkNodes(ctx context.Context, prober *http.Client, urls []string, ifUnreachable string) (reachable []string) {
	results := make([]doctor, len(urls))
	responded := make([]bool, len(urls))
	var group errgroup.Group
	group.SetLimit(32)
	for i, url := range urls {
		group.Go(func() error {
			address := strings.TrimSuffix(strings.TrimPrefix(url, "https://"), "/")
			err := results[i].checkNode(ctx, prober, address)
			responded[i] = err == nil
			if err != nil {
				check, advice := ConnectionAdvice(err)
				results[i].add(ifUnreachable, check, address, err.Error(), advice)
			}
			return nil
		})
	}
	_ = group.Wait() // failures are findings
	for i, url := range urls {
		d.findings = append(d.findings, results[i].findings...)
		if responded[i] {
			reachable = append(reachable, url)
		}
	}
	return reachable
}

func (d *doctor) checkNode(ctx context.Context, prober *http.Client, address string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/readyz", nil)
	if err != nil {
		return err
	}
	sent := time.Now()
	resp, err := prober.Do(req)
	if err != nil {
		return errors.Unwrap(err) // a *url.Error, which repeats the address
	}
	defer resp.Body.Close()
	received := time.Now()
	switch resp.StatusCode {
	case http.StatusOK:
		d.add(OK, "connection", address, fmt.Sprintf("ready, responded in %d ms", received.Sub(sent).Milliseconds()), "")
	case http.StatusServiceUnavailable:
		reason, _ := io.ReadAll(io.LimitReader(resp.Body, 500)) // part of it is still useful
		d.add(Failed, "connection", address, "not ready: "+strings.TrimSpace(string(reason)),
			"Fix quorum and store problems first, then read the node's log: journalctl -u loggia")
	default:
		return fmt.Errorf("/readyz returned %s: this may not be a Loggia node", resp.Status)
	}
	d.checkExpiry(address, resp.TLS.PeerCertificates[0].NotAfter, certificateWarningDays, renewAdvice)
	d.checkClock(address, resp.Header.Get("Date"), sent, received)
	return nil
}

const renewAdvice = "If the node has tls.cert_file, renew that file and reload. Otherwise restart the node."

// ConnectionAdvice classifies a failure to reach a node, and says what to do about it.
func ConnectionAdvice(err error) (check, advice string) {
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && invalid.Cert != nil && invalid.Cert.IsCA:
		return "certificate", "Check this machine's clock. If the cluster's CA has expired, pass ca.crt from a running node's " +
			"data directory with --cacert or LOGGIA_CACERT, and rotate the CA: see docs/operations/certificates.md#the-ca-has-expired"
	case errors.As(err, new(x509.HostnameError)):
		return "certificate", "Use a name in the certificate, or add this one to hosts in the node's configuration and reload."
	case errors.As(err, new(x509.CertificateInvalidError)):
		return "certificate", "Check the clocks of both machines. " + renewAdvice
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "certificate", "Pass the cluster's current CA with --cacert or LOGGIA_CACERT: it is ca.crt in any node's data directory."
	}
	return "connection", "Check the address, that the node runs (systemctl status loggia), and firewalls and proxies on the way."
}

func (d *doctor) checkExpiry(subject string, expires time.Time, warningDays int, advice string) {
	status := OK
	if now := time.Now(); expires.Before(now) {
		status = Failed
	} else if expires.Before(now.AddDate(0, 0, warningDays)) {
		status = Warning
	}
	d.add(status, "certificate", subject, "valid until "+printable.Time(expires), advice)
}

// checkClock reports how far a node's clock is from this machine's. It counts only the offset that the request's
// latency and the 1 s resolution of the Date header cannot explain.
func (d *doctor) checkClock(address, dateHeader string, sent, received time.Time) {
	date, err := http.ParseTime(dateHeader)
	if err != nil {
		d.add(Skipped, "clock", address, "the response has no Date header", "")
		return
	}
	offset := date.Sub(received)
	direction := "ahead of"
	if offset < 0 {
		offset = sent.Sub(date.Add(time.Second))
		direction = "behind"
	}
	status := Warning
	detail := fmt.Sprintf("%v %s this machine", offset.Round(time.Second), direction)
	if offset < clockWarning {
		status = OK
		detail = "agrees with this machine"
	} else if offset >= tokens.Skew {
		status = Failed
	}
	d.add(status, "clock", address, detail, "Enable NTP on the node, or on this machine if all nodes differ alike.")
}

// checkClusterTime compares cluster time, which sets all deadlines, with this machine's clock. The status may be
// several requests old, so a small offset is not reported.
func (d *doctor) checkClusterTime(_ context.Context, _ *client.Client, status v1.Status) {
	const advice = "Fix the clocks that are wrong, then run: loggia operator expiry resume"
	offset := time.Until(status.ClusterTime).Round(time.Second)
	shown := status.ClusterTime.UTC().Format(time.RFC3339)
	switch {
	case offset > 5*time.Minute:
		d.add(Failed, "clock", "cluster time",
			fmt.Sprintf("%s is %v ahead of this machine: URLs outlive their lifetime", shown, offset), advice)
	case offset < -5*time.Minute:
		d.add(Warning, "clock", "cluster time", fmt.Sprintf("%s is %v behind this machine", shown, -offset), advice)
	default:
		d.add(OK, "clock", "cluster time", shown, "")
	}
}
