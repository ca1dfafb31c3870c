package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"loggia/api/azure/fault"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/paging"
	"loggia/internal/remedy"
)

// ARMRequest is a call to the cluster's Azure Resource Manager API. It uses the client's token.
type ARMRequest struct {
	Method     string // default: GET
	Path       string // id of the resource, collection or action; not percent-encoded
	APIVersion string
	Query      url.Values
	Body       any // encoded as JSON; nil for none
	If         Precondition
}

// ARMResponse describes a successful ARM call.
type ARMResponse struct {
	Status    int
	ETag      string // without quotes, as Precondition takes it
	Operation string // URL of the operation that the call started, if any
}

// ARM sends a request and decodes the response body, if there is one, into out (which may be nil).
// An error response matches a gallery.Kind with errors.Is and a *fault.Fault with errors.As.
func (c *Client) ARM(ctx context.Context, r ARMRequest, out any) (ARMResponse, error) {
	query := url.Values{"api-version": {r.APIVersion}}
	maps.Copy(query, r.Query)
	var response ARMResponse
	path := (&url.URL{Path: r.Path}).EscapedPath()
	err := c.do(ctx, call{
		method: cmp.Or(r.Method, get),
		path:   path,
		query:  query,
		in:     r.Body,
		out:    out,
		header: r.If.header(),
		arm:    &response,
	})
	return response, err
}

// ARMList returns the resources of a collection, from all of its pages. It fails if a page repeats.
func ARMList[T any](ctx context.Context, c *Client, r ARMRequest) ([]T, error) {
	return paging.ReadAll[T](func(link string) (page paging.Page, err error) {
		if link != "" {
			if r, err = followLink(link); err != nil {
				return page, err
			}
		}
		_, err = c.ARM(ctx, r, &page)
		return page, err
	})
}

// WaitARM waits for the operation that a call started, and returns its error if it failed.
func (c *Client) WaitARM(ctx context.Context, started ARMResponse) error {
	if started.Operation == "" {
		return nil
	}
	r, err := followLink(started.Operation)
	if err != nil {
		return err
	}
	delays := backoff.Policy{Base: 50 * time.Millisecond, Max: time.Second}
	for polls := 0; ; polls++ {
		var op struct {
			Status gallery.OperationStatus `json:"status"`
			Error  *fault.Fault            `json:"error"`
		}
		_, err := c.ARM(ctx, r, &op)
		switch {
		case err != nil:
			return err
		case op.Status == gallery.OperationSucceeded:
			return nil
		case op.Status != gallery.OperationInProgress && string(op.Status) != string(gallery.DeploymentRunning):
			f := cmp.Or(op.Error, fault.New(fault.Conflict, "The operation ended with status %q.", op.Status))
			return armError{f, f.Code.Status()}
		}
		if err := backoff.Sleep(ctx, delays.Ceiling(polls)); err != nil {
			return err
		}
	}
}

// SubscriptionID returns the id of Options.Subscription, or of the caller's own subscription if that is empty.
func (c *Client) SubscriptionID(ctx context.Context) (gallery.SubscriptionID, error) {
	me, err := c.Me(ctx)
	if err == nil && me.Subscription == "" {
		err = remedy.Carry(&gallery.Error{
			Kind:     gallery.ErrForbidden,
			Resource: c.subscription,
			Message:  "you have no role in this subscription; select another one with " + string(remedy.Subscription),
		}, remedy.Subscription)
	}
	return gallery.SubscriptionID(me.Subscription), err
}

// followLink drops the host of a link from a response, so the token only goes to the configured nodes.
func followLink(link string) (ARMRequest, error) {
	u, err := url.Parse(link)
	if err != nil {
		return ARMRequest{}, fmt.Errorf("link in the response: %w", err)
	}
	return ARMRequest{Path: u.Path, Query: u.Query()}, nil
}

func armResponse(resp *http.Response) ARMResponse {
	return ARMResponse{
		Status:    resp.StatusCode,
		ETag:      strings.Trim(resp.Header.Get("ETag"), `"`),
		Operation: resp.Header.Get("Azure-AsyncOperation"),
	}
}

// armError is an ARM fault that also matches the gallery.Kind of its HTTP status.
type armError struct {
	fault  *fault.Fault
	status int
}

var kindOfStatus = map[int]gallery.Kind{
	http.StatusBadRequest:            gallery.ErrInvalid,
	http.StatusUnauthorized:          gallery.ErrUnauthenticated,
	http.StatusForbidden:             gallery.ErrForbidden,
	http.StatusNotFound:              gallery.ErrNotFound,
	http.StatusMethodNotAllowed:      gallery.ErrInvalid,
	http.StatusConflict:              gallery.ErrConflict,
	http.StatusPreconditionFailed:    gallery.ErrPrecondition,
	http.StatusRequestEntityTooLarge: gallery.ErrInvalid,
	http.StatusTooManyRequests:       gallery.ErrLimit,
	http.StatusServiceUnavailable:    gallery.ErrUnknownOutcome, // ARM does not say whether a write took effect
}

func (e armError) Error() string { return e.fault.Error() }

func (e armError) Unwrap() []error {
	return []error{e.fault, cmp.Or(kindOfStatus[e.status], gallery.ErrInternal)}
}
