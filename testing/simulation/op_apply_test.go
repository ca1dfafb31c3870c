//go:build full

package simulation

import (
	"bytes"
	"context"
	"net"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/apply"
)

const exportHolds property = "an export applies to its own cluster without a change"

func init() { register(operation{"export and apply", 2, (*sim).exportAndApply}) }

// exportAndApply exports a tenant's subscription from one node, and plans that file with --prune at another. Whatever
// the other operations have left must survive the round trip.
func (s *sim) exportAndApply() {
	t, other := pick(s, s.tenants), s.nodeIn()
	s.eventually(exportHolds, t.user, s.nodeIn(), "export and plan", func(ctx context.Context, c *session) error {
		exported, err := apply.Export(ctx, s.applyOptions(c), apply.Selection{})
		if err != nil {
			return err
		}
		text, err := exported.YAML()
		s.require(err)
		if bytes.Contains(text, []byte(t.token)) {
			s.violate(private, "the export has a token:\n%s", text)
		}
		declared, err := apply.Load([]string{"-"}, bytes.NewReader(text))
		if err != nil {
			s.violate(exportHolds, "%v\n%s", err, text)
		}
		plan, err := apply.NewPlan(ctx, s.applyOptions(s.session(t.user, other)), declared, true)
		if err != nil {
			return err
		}
		for _, change := range plan.Changes {
			s.violate(exportHolds, "the plan would %s %s %s: %+v\n%s", change.Action, change.Kind, change.Name, change.Fields, text)
		}
		return plan.Err()
	})
}

func (s *sim) applyOptions(c *session) apply.Options {
	network := s.net.Host(hostIP)
	return apply.Options{Client: c.Client, InGroup: func(group string) (*client.Client, error) {
		return client.New(client.Options{Addresses: []string{"https://" + c.address}, Token: c.user.token, CACert: s.ca,
			Subscription: c.user.subscription, ResourceGroup: group,
			Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) }})
	}}
}
