package dryrun

import (
	"fmt"
	"slices"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/printable"
)

func scopeText(scope []gallery.HostScope) string {
	var names []string
	for _, entry := range scope {
		names = append(names, entry.String())
	}
	return choose(len(names) == 0, "nothing", join(names))
}

func (r *report) host(old, now *gallery.Host) {
	if now == nil {
		r.effect("Host %s will be deleted, and its credential stops working. The files on it stay.", old.Ref.Name)
		if r.may(old.Ref.Subscription.Scope(), gallery.HostType+"/read") {
			for _, pin := range old.Pins {
				r.warn("Its pin to %s will be lost", pin.Version)
			}
		}
		return
	}
	name := now.Ref.Name
	if old == nil {
		r.effect("Host %s will be added, with a credential that reads %s.", name, scopeText(now.Scope))
		old = &gallery.Host{Scope: now.Scope, Credential: now.Credential}
	} else if !r.writesHost() && !r.may(now.Ref.Subscription.Scope(), gallery.HostType+"/read") {
		if ended := len(old.Pins) - len(now.Pins); ended > 0 { // with their version
			r.hidden["pin"] += ended
		}
		return
	}
	s := settings{r, "host " + name}
	s.text("scope", scopeText(old.Scope), scopeText(now.Scope))
	s.text("region", string(old.Region), string(now.Region))
	s.text("list of cluster addresses", join(old.Addresses), join(now.Addresses))
	s.pairs("label", old.Labels, now.Labels)
	if old.Credential.ID != now.Credential.ID {
		r.effect("Host %s will get a new credential, and the old one stops working at once.", name)
	}
	if submitted[*command.HostRetry](r) != nil {
		r.effect("The agent of host %s will retry its failed updates now.", name)
	}
	for _, pin := range now.Pins {
		before := old.Pin(pin.Version.ImageRef)
		if before == nil || before.Version != pin.Version || !slices.Equal(before.Selectors, pin.Selectors) {
			r.effect("Host %s will be pinned to %s, and ignores moves and rollouts of %s.", name, pin.Version, join(pin.Selectors))
		}
	}
	for _, pin := range old.Pins {
		if now.Pin(pin.Version.ImageRef) == nil {
			r.effect("Host %s will lose its pin to %s, and follow %s again.", name, pin.Version, join(pin.Selectors))
		}
	}
}

// writesHost reports whether a host is the target of the write.
func (r *report) writesHost() bool {
	switch r.commands[0].(type) {
	case *command.HostPut, *command.HostRotate, *command.HostPin, *command.HostRetry:
		return true
	}
	return false
}

func (r *report) hostJoinToken(old, now *gallery.HostJoinToken) {
	switch {
	case old == nil:
		r.effect("A join token will be created for %s, which can then read %s%s. %s", printable.Count(now.Uses, "host"),
			scopeText(now.Scope), choose(now.Region == "", "", fmt.Sprint(" in ", now.Region)), lifetime(now.Expires))
	case now == nil && submitted[*command.HostJoinTokenDelete](r) != nil:
		r.effect("The join token will be revoked. The hosts that have joined with it stay.")
	}
}
