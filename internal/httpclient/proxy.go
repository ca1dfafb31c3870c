package httpclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
)

// ErrProxyVariable matches the error for a proxy variable that is not a URL. The value is never quoted, because it may
// hold a password.
var ErrProxyVariable = errors.New("must be a URL such as http://proxy.example.org:3128, " +
	"in which the special characters of a user name or password are percent-encoded")

// EnvironmentProxy is like http.ProxyFromEnvironment, but it returns an error if the proxy variable is malformed. The
// standard function could mistake a part of such a value, such as the password, for the proxy's address.
func EnvironmentProxy(req *http.Request) (*url.URL, error) {
	proxy, err := http.ProxyFromEnvironment(req)
	if proxy == nil {
		return nil, err
	}
	if _, err := ProxyVariable(req.URL.Scheme); err != nil {
		return nil, err
	}
	return proxy, nil
}

// ProxyVariable returns the name of the variable that sets the proxy for a URL scheme, or "" if there is none.
func ProxyVariable(scheme string) (name string, err error) {
	for _, name := range []string{strings.ToUpper(scheme) + "_PROXY", scheme + "_proxy"} {
		value := os.Getenv(name)
		if value == "" {
			continue
		}
		if !strings.Contains(value, "://") {
			value = "http://" + value
		}
		u, err := url.Parse(value)
		if err != nil || u.Host == "" || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
			return name, fmt.Errorf("the proxy variable %s is malformed: it %w", name, ErrProxyVariable)
		}
		return name, nil
	}
	return "", nil
}

// TunnelError is a proxy's refusal of CONNECT.
type TunnelError struct {
	Proxy, Target string // host and port
	Status        int
}

func (e *TunnelError) Error() string {
	text := fmt.Sprintf("the proxy %s answered CONNECT %s with %d %s", e.Proxy, e.Target, e.Status, http.StatusText(e.Status))
	switch {
	case e.Status == http.StatusProxyAuthRequired:
		return text + "; check the user and password in the proxy's URL"
	case e.Permanent():
		return text + "; have the proxy allow this host and port, or bypass it (NO_PROXY)"
	}
	return text
}

// Permanent reports whether the refusal comes from the proxy's rules, and not from a server that it cannot reach.
func (e *TunnelError) Permanent() bool {
	switch e.Status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusProxyAuthRequired,
		http.StatusUnavailableForLegalReasons, http.StatusNotImplemented, http.StatusNetworkAuthenticationRequired:
		return true
	}
	return false
}

// CheckTunnel is an http.Transport.OnProxyConnectResponse that returns a *TunnelError.
func CheckTunnel(_ context.Context, proxy *url.URL, req *http.Request, resp *http.Response) error {
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	return &TunnelError{Proxy: proxy.Host, Target: req.Host, Status: resp.StatusCode}
}

// ExplainProxy extends the error of a failed request with the proxy that the request went through, or with the reason
// why the proxy variable was ignored. It is for transports that use EnvironmentProxy.
func ExplainProxy(req *http.Request, err error) error {
	name, malformed := ProxyVariable(req.URL.Scheme)
	if name == "" || errors.Is(err, ErrProxyVariable) || errors.Is(err, context.Canceled) {
		return err
	}
	if malformed != nil {
		return fmt.Errorf("%w (no proxy was used, because %v)", err, malformed)
	}
	switch proxy, _ := http.ProxyFromEnvironment(req); {
	case proxy == nil:
		return err
	case errors.As(err, new(*TunnelError)):
		return fmt.Errorf("%w (%s sets the proxy)", err, name)
	default:
		return fmt.Errorf("%w (through the proxy %s://%s of %s)", err, proxy.Scheme, proxy.Host, name)
	}
}

// ExplainIssuer adds the issuer to the error for a certificate from an unknown authority.
func ExplainIssuer(err error) error {
	rejected, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || len(rejected.UnverifiedCertificates) == 0 || !errors.As(err, new(x509.UnknownAuthorityError)) {
		return err
	}
	return fmt.Errorf("%w (its issuer is %.200q; if that is not the server's own CA, a proxy or load balancer ends TLS)",
		err, rejected.UnverifiedCertificates[0].Issuer.String())
}
