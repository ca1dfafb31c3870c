package agentcmd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"loggia/agent"
	"loggia/agent/driver"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/hostfs"
	"loggia/internal/lazyregexp"
	"loggia/internal/progress"
	"loggia/internal/signature"
	"loggia/internal/strictyaml"
	"loggia/internal/textinput"
)

// config is the agent's file. loggia host add prints its first three keys.
type config struct {
	Addresses []string `yaml:"addresses"`
	CA        string   `yaml:"ca"`
	Token     string   `yaml:"token"`

	State     string        `yaml:"state"`
	Region    string        `yaml:"region"`
	Bandwidth string        `yaml:"bandwidth"`
	Window    *string       `yaml:"window"`
	Timeout   time.Duration `yaml:"timeout"` // of one platform command or check
	Images    []imageConfig `yaml:"images"`
}

type imageConfig struct {
	Follow    string            `yaml:"follow"`
	Name      string            `yaml:"name"`
	VerifyKey *string           `yaml:"verify_key"`
	SignedAs  string            `yaml:"signed_as"`
	Keep      *int              `yaml:"keep"`
	Mode      string            `yaml:"mode"`
	Window    *string           `yaml:"window"`
	Check     []string          `yaml:"check"`
	Env       map[string]string `yaml:"env"`

	driverSections
}

// driverSection is one driver's part of an image. open is nil if the image does not use the driver.
type driverSection struct {
	name     string
	settings any
	open     func(driver.Env) (driver.Driver, error)
}

func section[C any](name string, c *C, open func(C, driver.Env) (driver.Driver, error)) driverSection {
	if c == nil {
		return driverSection{name: name}
	}
	return driverSection{name, c, func(env driver.Env) (driver.Driver, error) { return open(*c, env) }}
}

func driverNames() string {
	var names []string
	for _, s := range (driverSections{}).all() {
		names = append(names, s.name)
	}
	return strings.Join(names, ", ")
}

// load reads and validates the whole file. It changes nothing on the host.
func load(path, version string, log *slog.Logger, board *progress.Board) (agent.Options, error) {
	text, err := textinput.ReadFile(path)
	if err != nil {
		return agent.Options{}, err
	}
	return parse(path, text, version, log, board)
}

// parse is like load, but takes the file's content as text, so the file need not exist yet.
func parse(path string, text []byte, version string, log *slog.Logger, board *progress.Board) (agent.Options, error) {
	c := config{Timeout: driver.DefaultTimeout}
	pos, err := strictyaml.Decode(path, text, &c)
	if err != nil {
		return agent.Options{}, err
	}
	for _, warning := range pos.Warnings() {
		log.Warn(warning)
	}

	base, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return agent.Options{}, err
	}
	o := agent.Options{State: relativeTo(base, c.State), Region: c.Region, Version: version, Log: log}
	rate, rateErr := c.rate(pos.At("bandwidth"))
	var clientErr error
	o.Client, clientErr = c.client(pos, version)
	_, windowErr := parseWindow(pos, c.Window)
	errs := []error{clientErr, rateErr, windowErr, c.validate(pos)}

	for i, section := range c.Images[:min(len(c.Images), v1.MaxReportImages)] { // validate refuses more
		env := driver.Env{BaseDir: base, Runner: driver.Runner{Timeout: c.Timeout, Dir: base}}
		if section.Window == nil && !hasKey(pos.At("images", i), "window") && windowErr == nil {
			section.Window = c.Window
		}
		image, err := section.open(pos.At("images", i), o.State, env)
		if err == nil {
			err = checkConflicts(pos.At("images", i), image, o.Images)
			o.Images = append(o.Images, image)
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return o, err
	}

	if info, err := os.Stat(path); err == nil && hostfs.Exposed(info) {
		log.Warn("other users can read the host's token; restrict the file with chmod 600", "file", path)
	}

	o.Retired = retiredDrivers{o.State, c.Timeout}
	o.Downloader = newDownloader(o.Client, o.State, rate, log, board)
	return o, nil
}

func relativeTo(base, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(base, path)
}

func (c config) client(pos strictyaml.Position, version string) (*client.Client, error) {
	const hint = "the file must start with the output of loggia host add"
	token := strings.TrimSpace(c.Token)
	switch {
	case len(c.Addresses) == 0:
		return nil, pos.At("addresses").Errorf("is required; %s", hint)
	case token == "":
		return nil, pos.At("token").Errorf("is required; %s", hint)
	case strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r >= unicode.MaxASCII }):
		return nil, pos.At("token").Errorf("must be one word of ASCII characters; it may have been wrapped when it was copied")
	case c.CA != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(c.CA)):
		return nil, pos.At("ca").Errorf("must be the text of a certificate in PEM, as loggia host add prints it")
	}

	stallTimeout, err := connection.StallTimeout()
	if err != nil {
		return nil, err
	}
	cl, err := client.New(client.Options{
		Addresses:    c.Addresses,
		Token:        token,
		CAPEM:        c.CA,
		Agent:        "loggia/" + version,
		IdleTimeout:  15 * time.Second,
		StallTimeout: stallTimeout,
	})
	if err != nil {
		return nil, pos.At("addresses").Errorf("%s", strings.TrimPrefix(err.Error(), "address: "))
	}
	return cl, nil
}

func (c config) rate(pos strictyaml.Position) (gallery.Rate, error) {
	if c.Bandwidth == "" {
		return 0, nil
	}
	rate, err := gallery.ParseRate(c.Bandwidth)
	if err != nil || rate.Validate() != nil {
		return 0, pos.Errorf("%.40q: must be a rate of at least %s, such as 20Mbit/s or 2.5MB/s; omit it for no limit",
			c.Bandwidth, gallery.MinRate)
	}
	return rate, nil
}

// parseWindow parses the download window of the whole file or of one image entry, whichever pos refers to.
func parseWindow(pos strictyaml.Position, text *string) (w agent.Window, err error) {
	if text == nil && !hasKey(pos, "window") {
		return w, nil
	}
	if w, err = agent.ParseWindow(*cmp.Or(text, new(string))); err != nil {
		return w, pos.At("window").Errorf("%v", err)
	}
	return w, nil
}

func (c config) validate(pos strictyaml.Position) error {
	var errs []error
	if c.State == "" {
		errs = append(errs, pos.At("state").Errorf("is required: a directory for the journal, such as /var/lib/loggia-agent"))
	}
	if _, err := gallery.ParseRegionName(c.Region); c.Region != "" && err != nil {
		errs = append(errs, pos.At("region").Errorf("%.80q: must be the name of a region", c.Region))
	}
	if c.Timeout < time.Second {
		errs = append(errs, pos.At("timeout").Errorf("must be at least 1s"))
	}
	if n := len(c.Images); n == 0 || n > v1.MaxReportImages {
		errs = append(errs, pos.At("images").Errorf("must list 1 to %d images; see loggia agent --help", v1.MaxReportImages))
	}
	return errors.Join(errs...)
}

var (
	validName     = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{0,79}$`)
	validVariable = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
)

// open validates an image and creates its driver. env has the settings that all images share.
func (c imageConfig) open(pos strictyaml.Position, state string, env driver.Env) (image agent.Image, err error) {
	if image.Gallery, image.Image, image.Channel, err = parseFollow(c.Follow); err != nil {
		return image, pos.At("follow").Errorf("%.200q: %v", c.Follow, err)
	}
	if image.Image == "*" {
		return pattern{c, pos, state, env}.open()
	}

	if image.Window, err = parseWindow(pos, c.Window); err != nil {
		return image, err
	}
	image.Name = cmp.Or(c.Name, image.Image)
	if !validName().MatchString(image.Name) {
		return image, pos.At("name").Errorf("%.100q: must be up to 80 letters, digits, dots, dashes and underscores, "+
			"and start with a letter or digit", image.Name)
	}
	if c.Keep != nil {
		image.Keep = *c.Keep
		if image.Keep < 1 {
			return image, pos.At("keep").Errorf("must be at least 1, which is the current version; omit it to keep all versions")
		}
	}
	if c.Mode != "" || hasKey(pos, "mode") {
		if image.Mode, err = imagefile.ParseMode(c.Mode); err != nil {
			return image, pos.At("mode").Errorf("%.40q: %v", c.Mode, err)
		}
	}

	if err := c.loadTrust(pos, env.BaseDir, &image); err != nil {
		return image, err
	}
	for _, name := range slices.Sorted(maps.Keys(c.Env)) {
		if !validVariable.MatchString(name) || strings.Contains(c.Env[name], "\x00") {
			return image, pos.At("env").Errorf("%.80q: a name must be letters, digits and underscores, and a value must be text", name)
		}
		env.Runner = env.Runner.With(name + "=" + c.Env[name])
	}

	chosen := slices.DeleteFunc(c.all(), func(s driverSection) bool { return s.open == nil })
	if len(chosen) != 1 {
		return image, pos.Errorf("must have exactly one of the sections %s; write {} for one without settings", driverNames())
	}
	settings, err := json.Marshal(chosen[0].settings)
	if err != nil {
		return image, err
	}
	image.DriverName, image.Settings = chosen[0].name, fingerprint(settings)
	image.Definition = definition{c.driverSections, env.BaseDir, env.Runner.Env}.String()

	env.Name = image.Name
	env.Channel = image.Channel
	env.WorkDir = image.WorkDir(state)
	if image.Driver, err = chosen[0].open(env); err != nil {
		return image, pos.At(image.DriverName).Errorf("%v", err)
	}

	if c.Check == nil && !hasKey(pos, "check") {
		return image, nil
	}
	if len(c.Check) == 0 || c.Check[0] == "" {
		return image, pos.At("check").Errorf("must list a program and its arguments, such as [loggia, boot-test]")
	}
	if err := env.Runner.Find(c.Check[0]); err != nil {
		return image, pos.At("check").Errorf("%v", err)
	}

	runner := env.Runner.With("LOGGIA_NAME="+image.Name, "LOGGIA_CHANNEL="+image.Channel,
		"LOGGIA_FORMAT="+string(image.Driver.Staging().Output()))
	image.Check = func(ctx context.Context, r driver.Release) error {
		devices := driver.DeviceVariables(ctx, image.Driver, r)
		return runner.With(r.Variables()...).With(devices...).RunForStatus(ctx, c.Check[0], c.Check[1:]...)
	}
	return image, nil
}

// fingerprint returns a hash of a driver's settings. It skips the settings that are not set, so that the hash stays the
// same when a later release adds new ones.
func fingerprint(settings []byte) string {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(settings, &fields)
	maps.DeleteFunc(fields, func(_ string, value json.RawMessage) bool {
		return slices.Contains([]string{`""`, "0", "false", "null"}, string(value))
	})
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%s", fields)))
}

// hasKey reports whether the YAML mapping at pos contains key, even without a value. A template can leave a value
// empty, and that must not silently turn off a safeguard such as verify_key.
func hasKey(pos strictyaml.Position, key string) bool { return pos.At(key).Line() != pos.Line() }

func parseFollow(text string) (galleryName, image, channel string, err error) {
	parts := strings.Split(text, "/")
	if len(parts) != 3 {
		return "", "", "", errors.New("must be GALLERY/IMAGE/CHANNEL or GALLERY/IMAGE/latest")
	}
	if _, shared := gallery.ParseSharedName(parts[0]); !shared {
		_, err = gallery.ParseGalleryName(parts[0])
	}
	if strings.Contains(strings.Replace(text, "/*/", "", 1), "*") {
		err = errors.New("* can stand only for the whole name of the image, as in golden/*/stable")
	} else if err == nil && parts[1] != "*" {
		_, err = gallery.ParseImageName(parts[1])
	}
	if err != nil {
		return "", "", "", err
	}
	selector, err := gallery.ParseSelector(parts[2])
	if err != nil || selector.Number != nil {
		return "", "", "", errors.New("must end in latest or the name of a channel; to pin a version, give it a channel")
	}
	return parts[0], parts[1], selector.String(), nil
}

func (c imageConfig) loadTrust(pos strictyaml.Position, base string, image *agent.Image) (err error) {
	image.Trust.SignedAs = c.SignedAs
	if _, err := param.SplitName(c.SignedAs, 2); c.SignedAs != "" && (err != nil || c.VerifyKey == nil) {
		return pos.At("signed_as").Errorf("must be GALLERY/IMAGE, and needs verify_key")
	}
	if c.VerifyKey == nil && !hasKey(pos, "verify_key") {
		return nil
	}
	if c.VerifyKey == nil || *c.VerifyKey == "" || strings.Contains(*c.VerifyKey, "-----") {
		return pos.At("verify_key").Errorf("must be the path of a file with public keys in PEM")
	}
	if image.Trust.Keys, err = param.ParseFile("file", relativeTo(base, *c.VerifyKey), signature.ParsePublicKeys); err != nil {
		return pos.At("verify_key").Errorf("%v", err)
	}
	return nil
}

// checkConflicts rejects an image entry if its objects on the platform could be confused with those of an earlier entry.
func checkConflicts(pos strictyaml.Position, image agent.Image, earlier []agent.Image) error {
	for _, other := range earlier {
		if other.DriverName != image.DriverName || !strings.EqualFold(other.Name, image.Name) {
			continue
		}
		if image.Matcher != nil { // a wildcard entry; Match checks each image that it matches for conflicts
			if image.Key() == other.Key() {
				return pos.Errorf("follows %s with the driver %s, like an earlier entry; remove one of them",
					image.Follow(), image.DriverName)
			}
			continue
		}
		dir := image.Driver.Staging().Dir
		samePlace := other.Settings == image.Settings || dir != "" && dir == other.Driver.Staging().Dir
		sameImage := strings.EqualFold(other.Gallery+"/"+other.Image, image.Gallery+"/"+image.Image)
		// The object IDs of the exec driver do not identify the platform, so exec entries with the same name also
		// conflict if they install to different places.
		if sameImage && other.Channel == image.Channel || !sameImage && samePlace || image.DriverName == "exec" && !samePlace {
			return pos.Errorf("has the name %q and the driver %s, like the entry for %s; set another name for one of them",
				image.Name, image.DriverName, other.Follow())
		}
	}
	return nil
}
