// Package incus installs versions as Incus VM images. The alias NAME/CHANNEL names the current one.
package incus

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"loggia/agent/driver"
	"loggia/diskformat"
	"loggia/internal/feedformat"
	"loggia/internal/lazyregexp"
)

// Config is the driver's section of the agent's configuration.
type Config struct {
	Remote  string `yaml:"remote"`  // a remote of the incus command; default local
	Project string `yaml:"project"` // default "default"
}

// The keys of driver.Object.Data.
const (
	remoteKey      = "remote"
	projectKey     = "project"
	fingerprintKey = "fingerprint"
	metadataKey    = "metadata" // the text of metadata.yaml, which the fingerprint depends on
)

var plainName = lazyregexp.New(`^\w[\w.-]{0,127}$`)

type incus struct {
	Config
	env   driver.Env
	alias string
}

// New checks the configuration. It does not contact Incus.
func New(c Config, env driver.Env) (driver.Driver, error) {
	c.Remote = cmp.Or(c.Remote, "local")
	c.Project = cmp.Or(c.Project, "default")
	for _, field := range [][2]string{{"remote", c.Remote}, {"project", c.Project}, {"name", env.Name}, {"channel", env.Channel}} {
		if !plainName().MatchString(field[1]) {
			return nil, fmt.Errorf("%s %q: use at most 128 letters, digits, '_', '.' and '-', and do not start with '.' or '-'",
				field[0], field[1])
		}
	}
	return &incus{Config: c, env: env, alias: strings.ToLower(env.Name + "/" + env.Channel)}, nil
}

func (d *incus) Staging() driver.Staging { return driver.Staging{Format: diskformat.QCOW2} }

// Devices returns the defaults of an Incus VM.
func (d *incus) Devices(context.Context, driver.Release) driver.Devices {
	return driver.Devices{CPU: "host", DiskBus: "scsi", NetworkCard: "virtio"}
}

func (d *incus) Plan(_ context.Context, r driver.Release) (driver.Object, error) {
	if len(r.Disks) != 1 {
		return driver.Object{}, fmt.Errorf("%s/%s/%s has %d disks, but an Incus image holds only the OS disk: "+
			"publish a version without data disks, or use the directory driver", r.Gallery, r.Image, r.Version, len(r.Disks))
	}
	text, err := metadata(r, d.alias)
	if err != nil {
		return driver.Object{}, err
	}
	sum, err := fingerprint(feedformat.IncusArchive(text), r.Disks[0].Path)
	if err != nil {
		return driver.Object{}, err
	}
	return driver.Object{
		Version: r.Version,
		ID:      d.id(sum),
		Data:    map[string]string{remoteKey: d.Remote, projectKey: d.Project, fingerprintKey: sum, metadataKey: string(text)},
	}, nil
}

func (d *incus) id(fingerprint string) string { return d.Remote + ":" + d.Project + "/" + fingerprint }

// at returns a driver for an object's remote and project, since the configuration may have changed after it was planned.
func (d *incus) at(o driver.Object) *incus {
	return &incus{Config: Config{Remote: o.Data[remoteKey], Project: o.Data[projectKey]}, env: d.env, alias: d.alias}
}

func (d *incus) Install(ctx context.Context, o driver.Object, r driver.Release) error {
	archive, err := filepath.Abs(filepath.Join(d.env.WorkDir, "metadata.tar.xz"))
	if err != nil {
		return err
	}
	if err := os.WriteFile(archive, feedformat.IncusArchive([]byte(o.Data[metadataKey])), 0o600); err != nil {
		return err
	}
	defer os.Remove(archive)
	// The command fails if an import that a killed agent had started has finished in the meantime. Install therefore
	// succeeds whenever Incus lists the image, even after an error.
	_, importErr := d.run(ctx, "image", "import", "--quiet", "--project="+d.Project, "--", archive, r.Disks[0].Path, d.Remote+":",
		markerProperty+"="+marker(o))
	state, err := d.Inspect(ctx, o)
	if state == driver.Installed {
		return nil
	}
	return cmp.Or(importErr, err, fmt.Errorf("incus does not list the image %s after importing it", o.ID))
}

// Inspect never returns Partial, because Incus lists an image only once it is complete.
func (d *incus) Inspect(ctx context.Context, o driver.Object) (driver.State, error) {
	d = d.at(o)
	var paths []string
	if err := d.get(ctx, d.url("images"), &paths); err != nil {
		return driver.Absent, err
	}
	for _, path := range paths {
		path, _, _ = strings.Cut(path, "?")
		if path == "/1.0/images/"+o.Data[fingerprintKey] {
			return driver.Installed, nil
		}
	}
	return driver.Absent, nil
}

func (d *incus) Switch(ctx context.Context, to *driver.Object, owned []driver.Object) error {
	var want string
	if to != nil {
		d = d.at(*to)
		want = to.Data[fingerprintKey]
	}
	current, err := d.aliasTarget(ctx)
	if err != nil {
		return err
	}

	isOwned := slices.ContainsFunc(owned, func(o driver.Object) bool { return o.ID == d.id(current) })
	aliasURL := d.url("images/aliases/" + url.PathEscape(d.alias))
	switch {
	case current == want, to == nil && !isOwned:
		return nil
	case current == "":
		err = d.send(ctx, "POST", d.url("images/aliases"), map[string]string{"name": d.alias, "target": want})
	case !isOwned:
		return d.errForeignAlias(current)
	case to == nil:
		_, err = d.run(ctx, "query", "--request=DELETE", aliasURL)
	default: // one write, so that the alias always exists
		err = d.send(ctx, "PATCH", aliasURL, map[string]string{"target": want})
	}
	if err != nil {
		return err
	}

	if current, err = d.aliasTarget(ctx); err == nil && current != want {
		return fmt.Errorf("after the change, the alias %s names %q instead of %q", d.alias, current, want)
	}
	return err
}

func (d *incus) errForeignAlias(target string) error {
	return fmt.Errorf("the alias %s names the image %.12s, which this agent did not install or has no record of: "+
		"delete the alias, or set another name in the agent's configuration", d.alias, target)
}

// Withdraw deletes the image, because its fingerprint stays usable without an alias. Instances keep their disks.
func (d *incus) Withdraw(ctx context.Context, o driver.Object) error {
	if state, err := d.Inspect(ctx, o); err != nil || state == driver.Absent {
		return err
	}
	return d.at(o).delete(ctx, o)
}

func (d *incus) Remove(ctx context.Context, o driver.Object) error {
	if state, err := d.Inspect(ctx, o); err != nil || state == driver.Absent {
		return err
	}
	user, err := d.at(o).findUser(ctx, o.Data[fingerprintKey])
	switch {
	case err != nil:
		return fmt.Errorf("may be %w: %w", driver.ErrInUse, err)
	case user != "":
		return fmt.Errorf("%w by %s", driver.ErrInUse, user)
	}
	return d.at(o).delete(ctx, o)
}

func (d *incus) delete(ctx context.Context, o driver.Object) error {
	_, deleteErr := d.run(ctx, "image", "delete", "--project="+d.Project, "--", d.Remote+":"+o.Data[fingerprintKey])
	state, err := d.Inspect(ctx, o)
	if err == nil && state == driver.Absent {
		return nil
	}
	return cmp.Or(deleteErr, err, errors.New("incus still lists the image "+o.ID+" after deleting it"))
}

// findUser describes an instance that was created from an image, or an alias that would be deleted with it.
func (d *incus) findUser(ctx context.Context, fingerprint string) (string, error) {
	aliases, err := d.aliases(ctx)
	if err != nil {
		return "", err
	}
	for _, a := range aliases {
		if a.Target == fingerprint {
			return fmt.Sprintf("the alias %q", a.Name), nil
		}
	}
	var instances []struct {
		Name, Project string
		Config        map[string]string
	}
	if err := d.get(ctx, d.Remote+":/1.0/instances?recursion=1&all-projects=true", &instances); err != nil {
		return "", err
	}
	for _, i := range instances {
		if i.Config["volatile.base_image"] == fingerprint {
			return fmt.Sprintf("the instance %q of project %q", i.Name, i.Project), nil
		}
	}
	return "", nil
}

type alias struct{ Name, Target string }

func (d *incus) aliases(ctx context.Context) (list []alias, err error) {
	err = d.get(ctx, d.url("images/aliases")+"&recursion=1", &list)
	return list, err
}

// aliasTarget returns the fingerprint that the driver's alias names, or "".
func (d *incus) aliasTarget(ctx context.Context) (string, error) {
	aliases, err := d.aliases(ctx)
	if i := slices.IndexFunc(aliases, func(a alias) bool { return a.Name == d.alias }); i >= 0 {
		return aliases[i].Target, err
	}
	return "", err
}

// url returns an API path as the argument for incus query. The project is part of the URL, because that command does
// not take --project.
func (d *incus) url(path string) string { return d.Remote + ":/1.0/" + path + "?project=" + d.Project }

func (d *incus) get(ctx context.Context, url string, into any) error {
	out, err := d.run(ctx, "query", url)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("incus query %s: %w", url, err)
	}
	return nil
}

func (d *incus) send(ctx context.Context, method, url string, fields any) error {
	body, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	_, err = d.run(ctx, "query", "--request="+method, "--data="+string(body), url)
	return err
}

func (d *incus) run(ctx context.Context, args ...string) ([]byte, error) {
	return d.env.Runner.Run(ctx, nil, "incus", args...)
}
