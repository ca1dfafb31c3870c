package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"loggia/gallery"
)

// Exchange trades a user's ID token from an external OIDC provider for an access token of the cluster.
func (c *Client) Exchange(ctx context.Context, idToken string) (token string, expires time.Time, err error) {
	return c.requestToken(ctx, url.Values{"grant_type": {"urn:ietf:params:oauth:grant-type:token-exchange"},
		"subject_token": {idToken}, "subject_token_type": {"urn:ietf:params:oauth:token-type:id_token"}})
}

// LoginWithSecret returns an access token for a service principal.
func (c *Client) LoginWithSecret(ctx context.Context, clientID, secret string) (token string, expires time.Time, err error) {
	return c.requestToken(ctx, url.Values{"grant_type": {"client_credentials"}, "client_id": {clientID}, "client_secret": {secret}})
}

// LoginWithFederatedToken returns an access token for a service principal that has a federated credential for jwt.
func (c *Client) LoginWithFederatedToken(ctx context.Context, clientID, jwt string) (token string, expires time.Time, err error) {
	return c.requestToken(ctx, url.Values{"grant_type": {"client_credentials"}, "client_id": {clientID},
		"client_assertion": {jwt}, "client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"}})
}

// requestToken tries each node until one is available. The expiry is by the local clock.
func (c *Client) requestToken(ctx context.Context, form url.Values) (token string, expires time.Time, err error) {
	err = c.retrier.run(ctx, "log in", func(h *history) error {
		start := c.current.Load()
		for i := range int64(c.Nodes()) {
			host := c.base(start + i).Host
			if err = h.paused(host); err == nil {
				token, expires, err = c.requestTokenFrom(ctx, start+i, form.Encode())
				h.note(host, err)
			}
			if !worthAnotherAddress(err) {
				c.prefer(start, start+i)
				break
			}
		}
		return err
	})
	return token, expires, err
}

func (c *Client) requestTokenFrom(ctx context.Context, node int64, form string) (_ string, _ time.Time, err error) {
	req, err := c.request(ctx, c.base(node), post, "/adfs/oauth2/token", nil)
	if err != nil {
		return "", time.Time{}, err
	}
	req.Header.Del("Authorization")
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Body = io.NopCloser(strings.NewReader(form))
	req.ContentLength = int64(len(form))

	k := call{method: post, path: req.URL.Path, body: []byte(form)}
	resp, err := c.send(req, k)
	if err != nil {
		return "", time.Time{}, &gallery.Error{Kind: gallery.ErrUnavailable, Op: "log in", Err: err}
	}
	defer resp.Body.Close()
	defer func() { err = withRetryAfter(resp, err) }()

	var out struct {
		Token       string `json:"access_token"`
		ExpiresIn   int32  `json:"expires_in"`
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err != nil {
		return "", time.Time{}, brokenResponse(k, err)
	}
	err = json.Unmarshal(body, &out)

	switch {
	case resp.StatusCode/100 == 2 && out.Token == "":
		return "", time.Time{}, foreignResponse(k, resp)
	case resp.StatusCode != http.StatusOK && out.Error == "":
		return "", time.Time{}, proxyError(k, resp.StatusCode)
	case resp.StatusCode >= http.StatusBadGateway:
		return "", time.Time{}, &gallery.Error{Kind: gallery.ErrUnavailable, Op: "log in", Message: cmp.Or(out.Description, resp.Status)}
	case err != nil:
		return "", time.Time{}, fmt.Errorf("log in: response %s: %w", resp.Status, err)
	case resp.StatusCode == http.StatusOK && out.Token != "":
		return out.Token, time.Now().Add(time.Duration(out.ExpiresIn) * time.Second).Truncate(time.Second), nil
	case out.Error != "":
		return "", time.Time{}, &gallery.Error{Kind: gallery.ErrUnauthenticated, Op: "log in", Message: out.Description}
	}
	return "", time.Time{}, errors.New("log in: unexpected response " + resp.Status)
}
