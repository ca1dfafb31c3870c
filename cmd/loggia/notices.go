package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
	"loggia/internal/printable"
)

// notef prints a line to standard error, where it does not disturb the output of any format.
func (c *cli) notef(format string, args ...any) {
	fmt.Fprintln(c.err, printable.Line(fmt.Sprintf(format, args...)))
}

// warnf prints a formatted warning to standard error.
func (c *cli) warnf(format string, args ...any) { c.notef("warning: "+format, args...) }

// warn prints a warning to standard error.
func (c *cli) warn(message string) { c.warnf("%s", message) }

// warnIfNameTaken takes the result of looking up a new object by its name, which need not be unique.
func (c *cli) warnIfNameTaken(noun, name, newID, foundID string, lookupErr error) {
	if errors.Is(lookupErr, gallery.ErrConflict) || lookupErr == nil && foundID != newID {
		c.warnf("another %s named %q already exists; refer to the new one by its id, %s", noun, name, newID)
	}
}

// warnIfSubscriptionNameTaken is warnIfNameTaken for a subscription. Names are resolved within a tenant.
func (c *cli) warnIfSubscriptionNameTaken(ctx context.Context, cl *client.Client, created v1.Subscription) {
	all, err := lookup.Subscriptions(ctx, cl)
	if i := slices.IndexFunc(all, func(s v1.Subscription) bool {
		return s.ID != created.ID && s.Tenant == created.Tenant && strings.EqualFold(s.Name, created.Name)
	}); i >= 0 {
		c.warnIfNameTaken("subscription", created.Name, created.ID, all[i].ID, err)
	}
}
