package glance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"loggia/agent/driver"
)

const (
	statusActive      = "active"
	statusDeactivated = "deactivated"
)

// image is what the client prints about an image. A listing lacks the properties, and calls the owner Project.
type image struct {
	ID, Name, Status string
	Owner, Project   string
	Visibility       string
	Protected        bool
	Properties       map[string]any
}

func (i *image) hidden() bool { return i.Properties["os_hidden"] == true }

// text returns a property, or "".
func (i *image) text(key string) string {
	value, _ := i.Properties[key].(string)
	return value
}

// complete reports whether Install has verified the image.
func (i *image) complete() bool {
	return i.Name != partialName(i.ID) && (i.Status == statusActive || i.Status == statusDeactivated)
}

// openstack runs the client and, unless into is nil, decodes its output. Options have the form --key=value and
// operands begin with a letter or digit, so that no value is read as an option.
func (g *images) openstack(ctx context.Context, into any, args ...string) error {
	if into != nil {
		args = append(args, "--format=json")
	}
	if g.Cloud != "" {
		args = append(args, "--os-cloud="+g.Cloud)
	}
	out, err := g.runner.Run(ctx, nil, "openstack", args...)
	if err != nil || into == nil {
		return err
	}
	if strings.TrimSpace(string(out)) == "null" || json.Unmarshal(out, into) != nil {
		return fmt.Errorf("openstack %s %s: unexpected output %.100q", args[0], args[1], out)
	}
	return nil
}

// show returns an image, or nil if Glance has responded that there is none. Any other failure is an error.
func (g *images) show(ctx context.Context, id string) (*image, error) {
	var i image
	err := g.openstack(ctx, &i, "image", "show", id)
	failure, failed := errors.AsType[*driver.CommandError](err)
	switch {
	case failed && strings.HasSuffix(failure.Stderr, "No Image found for "+id):
		return nil, nil
	case err != nil:
		return nil, err
	case i.Status == "":
		return nil, errNoStatus
	case i.ID != id: // the client also matches names
		return nil, nil
	}
	return &i, nil
}

// The client exits 0 if it gets Glance's list of API versions in place of an image.
var errNoStatus = errors.New("openstack printed an image without a status; check that the image endpoint ends in /v2")

// list lists images, including those of other owners. Without --hidden, it lists those that are not hidden.
func (g *images) list(ctx context.Context, filters ...string) (list []image, err error) {
	err = g.openstack(ctx, &list, append([]string{"image", "list", "--long"}, filters...)...)
	return list, err
}

// listAll lists visible and hidden images.
func (g *images) listAll(ctx context.Context, filters ...string) ([]image, error) {
	visible, err := g.list(ctx, filters...)
	if err != nil {
		return nil, err
	}
	hidden, err := g.list(ctx, append(filters, "--hidden")...)
	return append(visible, hidden...), err
}

// set changes an image and reads it back. The client exits 0 if Glance refuses to deactivate or reactivate.
func (g *images) set(ctx context.Context, id string, done func(*image) bool, options ...string) error {
	if err := g.openstack(ctx, nil, append([]string{"image", "set", id}, options...)...); err != nil {
		return err
	}
	i, err := g.show(ctx, id)
	if err == nil && (i == nil || !done(i)) {
		err = fmt.Errorf("openstack image set %s %s had no effect; check that Glance's policy allows it", id, options[0])
	}
	return err
}
