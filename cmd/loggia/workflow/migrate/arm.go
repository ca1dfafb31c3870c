package migrate

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/internal/backoff"
	"loggia/internal/clierr"
	"loggia/internal/httpclient"
	"loggia/internal/paging"
	"loggia/internal/textinput"
)

// Limits of the calls to Azure Resource Manager.
const (
	requestTimeout   = 2 * time.Minute
	operationTimeout = time.Hour
	maxTries         = 8
	retryTimeout     = 10 * time.Minute // of a throttled request, and of a request for a disk's data
	maxRetryAfter    = 10 * time.Minute
	maxResponse      = 32 << 20
	maxPages         = 10_000
)

// caVariable names a file with further CA certificates. az reads the same variable.
const caVariable = "REQUESTS_CA_BUNDLE"

// Azure calls the Resource Manager of one subscription with the login of az. It is not safe for concurrent use.
type Azure struct {
	login    *azLogin
	endpoint *url.URL
	roots    *x509.CertPool // nil: the system's
	http     *http.Client
	agent    string
}

// Connect returns a client for a subscription in the cloud that is active in the Azure CLI (az). agent is the
// User-Agent of its requests.
func Connect(ctx context.Context, subscription, agent string) (*Azure, error) {
	id, err := uuid.Parse(subscription)
	if err != nil {
		return nil, clierr.Usagef("--subscription: %.80q: must be the id of an Azure subscription; see az account list", subscription)
	}
	a := &Azure{login: &azLogin{run: runAz, subscription: id.String()}, agent: agent}
	endpoint, err := a.login.endpoint(ctx)
	if err != nil {
		return nil, err
	}
	if a.endpoint, err = url.Parse(endpoint); err != nil || a.endpoint.Scheme != "https" || a.endpoint.Host == "" {
		return nil, fmt.Errorf("the Resource Manager endpoint of az is %.200q, not an https URL; see az cloud show", endpoint)
	}
	if a.roots, err = trustedRoots(os.Getenv(caVariable)); err != nil {
		return nil, clierr.Usagef("%s: %w", caVariable, err)
	}
	a.http = newHTTPClient(httpclient.Pooled(httpclient.Options{
		Proxy:       httpclient.EnvironmentProxy,
		IdleTimeout: time.Minute,
		TLS:         &tls.Config{RootCAs: a.roots, MinVersion: tls.VersionTLS12},
	}))
	return a, nil
}

// newHTTPClient returns a client that follows no redirects, so that the access token is sent only to the Resource
// Manager endpoint.
func newHTTPClient(transport http.RoundTripper) *http.Client {
	return &http.Client{Transport: transport, Timeout: requestTimeout, CheckRedirect: httpclient.NoRedirects}
}

func trustedRoots(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	pem, err := textinput.ReadFile(file)
	if err != nil {
		return nil, err
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s contains no certificate", file)
	}
	return roots, nil
}

func (a *Azure) Close() { a.http.CloseIdleConnections() }

// azureError is an error response or a failed operation in Azure. It has no gallery.Kind, so that it is not mistaken
// for an error of the destination cluster.
type azureError struct {
	Code, Message string
	status        int // 0 for an operation
}

func (e *azureError) Error() string {
	return fmt.Sprintf("Azure: %s: %.1000s", cmp.Or(e.Code, fmt.Sprint("HTTP status ", e.status)), e.Message)
}

func statusOf(err error) int {
	if e, ok := errors.AsType[*azureError](err); ok {
		return e.status
	}
	return 0
}

type response struct {
	status int
	header http.Header
	body   []byte
}

func (r response) decode(out any) error {
	if err := json.Unmarshal(r.body, out); err != nil {
		return fmt.Errorf("unexpected response from Azure: %w", err)
	}
	return nil
}

func (r response) retryAfter(fallback time.Duration) time.Duration {
	if wait, ok := httpclient.RetryAfter(r.header.Get("Retry-After"), maxRetryAfter); ok {
		fallback = wait
	}
	return min(max(fallback, time.Second), maxRetryAfter)
}

// link returns the relative URL of a resource id.
func link(id, apiVersion string) string {
	return (&url.URL{Path: id, RawQuery: "api-version=" + apiVersion}).String()
}

// send makes a request and retries it after throttling and transient failures. All requests of a migration are
// idempotent. It ignores the host of target, so that a link in a response cannot lead the token elsewhere.
func (a *Azure) send(ctx context.Context, method, target string, in any) (r response, err error) {
	u, err := url.Parse(target)
	if err != nil {
		return r, errors.New("unexpected response from Azure: a link is malformed")
	}
	u = &url.URL{Scheme: a.endpoint.Scheme, Host: a.endpoint.Host, Path: u.Path, RawPath: u.RawPath, RawQuery: u.RawQuery}

	var body []byte
	if in != nil {
		if body, err = json.Marshal(in); err != nil {
			return r, err
		}
	}

	waits := backoff.New(backoff.Policy{Base: time.Second, Max: 30 * time.Second}, nil)
	renewed := false
	for try, began := 1, time.Now(); ; try++ {
		r, err = a.sendOnce(ctx, method, u.String(), body)
		throttled := r.status == http.StatusTooManyRequests || r.status == http.StatusServiceUnavailable
		switch {
		case r.status == http.StatusUnauthorized && !renewed:
			a.login.discardToken()
			renewed = true
		case err == nil || !retriable(err) || try >= maxTries && (!throttled || time.Since(began) >= retryTimeout):
			return r, err
		default:
			if err := backoff.Sleep(ctx, r.retryAfter(waits.Next())); err != nil {
				return r, err
			}
		}
	}
}

func retriable(err error) bool {
	if status := statusOf(err); status != 0 {
		return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests ||
			status >= 500 && status != http.StatusNotImplemented
	}
	return !errors.Is(err, errLogin) && !errors.As(err, new(*tls.CertificateVerificationError))
}

func (a *Azure) sendOnce(ctx context.Context, method, target string, body []byte) (r response, err error) {
	token, err := a.login.currentToken(ctx)
	if err != nil {
		return r, err
	}
	// A PUT is not canceled once it has started. Otherwise the cleanup could run before Azure has created the disk.
	if method == http.MethodPut && ctx.Err() == nil {
		ctx = context.WithoutCancel(ctx)
	}
	req, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return r, err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}, "User-Agent": {a.agent}}
	resp, err := a.http.Do(req)
	if err != nil {
		return r, fmt.Errorf("connect to %s: %w", a.endpoint.Host, withCAAdvice(errors.Unwrap(err)))
	}
	defer resp.Body.Close()
	r = response{status: resp.StatusCode, header: resp.Header}
	if r.body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponse)); err != nil || r.status/100 == 2 {
		return r, err
	}
	var failure struct{ Error azureError }
	_ = json.Unmarshal(r.body, &failure) // a proxy's response has only a status
	failure.Error.status = r.status
	return r, &failure.Error
}

func withCAAdvice(err error) error {
	if unknown, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%w; for a private CA, set %s to its certificate file", unknown, caVariable)
	}
	return err
}

func (a *Azure) get(ctx context.Context, target string, out any) error {
	r, err := a.send(ctx, http.MethodGet, target, nil)
	if err != nil {
		return err
	}
	return r.decode(out)
}

// list returns all pages of a collection.
func list[T any](ctx context.Context, a *Azure, target string) ([]T, error) {
	pages := 0
	return paging.ReadAll[T](func(link string) (page paging.Page, err error) {
		pages++
		if pages > maxPages {
			return page, fmt.Errorf("unexpected response from Azure: a list has more than %d pages", maxPages)
		}
		err = a.get(ctx, cmp.Or(link, target), &page)
		return page, err
	})
}

// operate sends a request and waits for its operation. If out is not nil, it receives the result of an action.
func (a *Azure) operate(ctx context.Context, method, target string, in, out any) error {
	ctx, cancel := context.WithTimeoutCause(ctx, operationTimeout,
		fmt.Errorf("the operation in Azure did not end within %v", operationTimeout))
	defer cancel()

	r, err := a.send(ctx, method, target, in)
	if err != nil {
		return err
	}

	if operation := r.header.Get("Azure-AsyncOperation"); operation != "" {
		output, err := a.awaitOperation(ctx, operation)
		if err != nil || out == nil {
			return err
		}
		if len(output) > 0 {
			return response{body: output}.decode(out)
		}
	}

	for location := ""; r.status == http.StatusAccepted; {
		if location != "" && backoff.Sleep(ctx, r.retryAfter(2*time.Second)) != nil {
			return context.Cause(ctx)
		}
		location = cmp.Or(r.header.Get("Location"), location)
		if location == "" {
			return errors.New("unexpected response from Azure: an operation has no URL")
		}
		if r, err = a.send(ctx, http.MethodGet, location, nil); err != nil {
			return err
		}
	}

	if out == nil {
		return nil
	}
	return r.decode(out)
}

// awaitOperation polls an Azure-AsyncOperation URL, and returns the operation's output if it has one.
func (a *Azure) awaitOperation(ctx context.Context, target string) (json.RawMessage, error) {
	for {
		var op struct {
			Status     string
			Error      azureError
			Properties struct{ Output json.RawMessage }
		}
		r, err := a.send(ctx, http.MethodGet, target, nil)
		if err == nil {
			err = r.decode(&op)
		}
		switch status := strings.ToLower(op.Status); {
		case err != nil || status == "succeeded":
			return op.Properties.Output, err
		case status == "failed" || status == "canceled":
			op.Error.Code = cmp.Or(op.Error.Code, op.Status)
			return nil, &op.Error
		}
		if backoff.Sleep(ctx, r.retryAfter(2*time.Second)) != nil {
			return nil, context.Cause(ctx)
		}
	}
}
