package glance

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"loggia/cmd/loggia/workflow/agent/driver"
)

// Config is the glance section of a followed image.
type Config struct {
	Cloud      string `yaml:"cloud"`      // an entry of clouds.yaml; by default the OS_* variables apply
	Format     string `yaml:"format"`     // qcow2 (default), or raw for Ceph
	Visibility string `yaml:"visibility"` // private (default), shared, community or public
	// Servers says whose servers keep an image from being deleted: all (default, needs the admin role), project or none.
	Servers    string            `yaml:"servers"`
	Properties map[string]string `yaml:"properties"` // added to the OS disk's image
}

var (
	// Without a colon or comma, a name cannot be read as a filter expression.
	namePattern = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,199}$`)
	// The client passes properties as keyword arguments, so other keys could replace the image's ID, name or file.
	propertyPattern  = regexp.MustCompile(`^(cinder_|hw_|hypervisor_|img_|os_|trait:|vmware_)\w+$`)
	reservedProperty = regexp.MustCompile(`^(hw_(architecture|firmware_type|tpm_version)|os_(glance.*|hash_.*|hidden|secure_boot|type))$`)
)

// New returns a driver for the project that the openstack client is configured for.
func New(c Config, env driver.Env) (driver.Driver, error) {
	for _, field := range []struct {
		key     string
		value   *string
		allowed []string // the default first
	}{
		{"format", &c.Format, []string{"qcow2", "raw"}},
		{"visibility", &c.Visibility, []string{"private", "shared", "community", "public"}},
		{"servers", &c.Servers, []string{"all", "project", "none"}},
	} {
		*field.value = cmp.Or(*field.value, field.allowed[0])
		if !slices.Contains(field.allowed, *field.value) {
			return nil, fmt.Errorf("%s %q: must be one of %s", field.key, *field.value, strings.Join(field.allowed, ", "))
		}
	}
	if strings.ContainsFunc(c.Cloud, unicode.IsControl) {
		return nil, fmt.Errorf("cloud %q: must not contain control characters", c.Cloud)
	}
	for key, value := range c.Properties {
		switch {
		case !propertyPattern.MatchString(key):
			return nil, fmt.Errorf("property %q: must begin with cinder_, hw_, hypervisor_, img_, os_, trait: or vmware_", key)
		case reservedProperty.MatchString(key):
			return nil, fmt.Errorf("property %s: is set by Glance or from the image definition; remove it", key)
		case strings.ContainsFunc(value, unicode.IsControl):
			return nil, fmt.Errorf("property %s: %q must not contain control characters", key, value)
		}
	}
	name := env.Name + "-" + env.Channel
	if !namePattern.MatchString(name) {
		return nil, fmt.Errorf("name %q: must be up to 200 letters, digits, dots, dashes and underscores", name)
	}
	return &images{Config: c, runner: env.Runner, name: name, poll: 5 * time.Second}, nil
}

// propertyArgs returns the options that set the properties of a disk's image.
func (g *images) propertyArgs(r driver.Release, lun int) []string {
	properties := map[string]string{"loggia_image": r.Gallery + "/" + r.Image, "loggia_version": r.Version}
	if lun < 0 {
		properties["os_type"] = strings.ToLower(r.OSType)
		properties["architecture"], properties["hw_firmware_type"] = "x86_64", "bios"
		switch {
		case r.Architecture == "Arm64":
			properties["architecture"], properties["hw_firmware_type"] = "aarch64", "uefi"
		case r.UEFI:
			properties["hw_firmware_type"], properties["hw_machine_type"] = "uefi", "q35"
		}
		properties["hw_architecture"] = properties["architecture"] // the name that Nova uses
		if r.SecureBoot {
			properties["os_secure_boot"] = "required"
		}
		if r.TPM {
			properties["hw_tpm_version"] = "2.0"
		}
		maps.Copy(properties, g.Properties)
	}
	var args []string
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		args = append(args, "--property="+key+"="+properties[key])
	}
	return args
}
