package glance

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"loggia/agent/driver"
	"loggia/internal/lazyregexp"
)

// Config is the glance section of a followed image.
type Config struct {
	Cloud      string `yaml:"cloud"`      // an entry of clouds.yaml; by default the OS_* variables apply
	Format     string `yaml:"format"`     // qcow2 (default), or raw for Ceph
	Visibility string `yaml:"visibility"` // private (default), shared, community or public
	// Servers says whose servers keep an image from being deleted: all (default, needs the admin role), project or none.
	Servers    string            `yaml:"servers"`
	Properties map[string]string `yaml:"properties"` // added to the OS disk's image, like the rest
	Tags       []string          `yaml:"tags"`
	MinDisk    int64             `yaml:"min_disk"` // GiB; it is at least the disk's size
	MinRAM     int64             `yaml:"min_ram"`  // MiB
}

var (
	// namePattern excludes colons and commas, so that a name cannot be mistaken for a filter expression.
	namePattern     = lazyregexp.New(`^[A-Za-z0-9][\w.-]{0,199}$`)
	propertyPattern = lazyregexp.New(`^[A-Za-z][\w.:-]{0,254}$`)
	derivedProperty = regexp.MustCompile(`^(architecture|hw_(architecture|firmware_type|tpm_version)|loggia_.*|` +
		`needs_secure_boot|os_(glance.*|hash_.*|hidden|secure_boot|type)|owner_specified\..*)$`)
	// reservedProperties are an image's own fields, and the keyword arguments of the SDK's create_image. The client passes
	// properties as such arguments, so these keys could replace the image's ID, name or file.
	reservedProperties = strings.Fields(`all_stores all_stores_must_succeed allow_duplicates base_path checksum cls connection
		container container_format created_at data deleted deleted_at direct_url disable_vendor_agent disk_format file filename
		hash_algo hash_value id import_method is_hidden is_protected is_public location locations md5 meta metadata microversion
		min_disk min_ram name owner owner_id properties protected remote_image_id remote_region remote_service_interface
		resource_type schema self sha256 size status store stores tags timeout updated_at uri url use_import validate_checksum
		virtual_size visibility wait`)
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
		case !propertyPattern().MatchString(key):
			return nil, fmt.Errorf("property %q: must be a letter and up to 254 letters, digits, dots, colons, dashes and underscores", key)
		case key == "min_disk" || key == "min_ram" || key == "tags" || key == "visibility":
			return nil, fmt.Errorf("property %s: is a setting of its own; move it out of properties", key)
		case slices.Contains(reservedProperties, key):
			return nil, fmt.Errorf("property %q: is reserved by Glance or the openstack client; choose another key", key)
		case derivedProperty.MatchString(key):
			return nil, fmt.Errorf("property %s: is set by Glance or from the image definition; remove it", key)
		case strings.ContainsFunc(value, unicode.IsControl):
			return nil, fmt.Errorf("property %s: %q must not contain control characters", key, value)
		}
	}

	for _, tag := range c.Tags {
		if tag == "" || utf8.RuneCountInString(tag) > 255 || strings.ContainsFunc(tag, unicode.IsControl) {
			return nil, fmt.Errorf("tag %.300q: must be 1 to 255 characters, without control characters", tag)
		}
	}
	if min(c.MinDisk, c.MinRAM) < 0 || max(c.MinDisk, c.MinRAM) > math.MaxInt32 {
		return nil, fmt.Errorf("min_disk %d (GiB) and min_ram %d (MiB): must be from 0 to %d", c.MinDisk, c.MinRAM, math.MaxInt32)
	}

	name := env.Name + "-" + env.Channel
	if !namePattern().MatchString(name) {
		return nil, fmt.Errorf("name %q: must be up to 200 letters, digits, dots, dashes and underscores", name)
	}
	return &images{Config: c, runner: env.Runner, name: name, poll: 5 * time.Second}, nil
}

// Devices returns the disk bus and network card that Nova gives a KVM server, given the configured image properties.
func (g *images) Devices(context.Context, driver.Release) driver.Devices {
	bus := cmp.Or(g.Properties["hw_disk_bus"], "virtio")
	if bus == "scsi" && g.Properties["hw_scsi_model"] != "virtio-scsi" {
		bus = cmp.Or(g.Properties["hw_scsi_model"], "lsilogic")
	}
	return driver.Devices{DiskBus: bus, NetworkCard: cmp.Or(g.Properties["hw_vif_model"], "virtio")}
}

// createArgs returns the options that describe a disk's image.
func (g *images) createArgs(o driver.Object, r driver.Release, disk driver.Disk) []string {
	minDisk := (disk.Size + 1<<30 - 1) >> 30
	minRAM := int64(0)
	properties := map[string]string{"loggia_image": r.Gallery + "/" + r.Image, "loggia_version": r.Version}

	if disk.LUN < 0 {
		minDisk = max(minDisk, g.MinDisk)
		minRAM = g.MinRAM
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
		maps.Copy(properties, diskProperties(o, r))
	}

	args := []string{fmt.Sprint("--min-disk=", minDisk), fmt.Sprint("--min-ram=", minRAM)}
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		args = append(args, "--property="+key+"="+properties[key])
	}
	return args
}
