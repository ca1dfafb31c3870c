package bootcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/journal"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/internal/publishcmd"
	"loggia/cmd/loggia/workflow/boot"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/digest"
	"loggia/internal/printable"
	"loggia/internal/textinput"
	"loggia/node/config"
	"loggia/transfer/image"
	"loggia/transfer/lazy"
)

// bootTest is one run of the command.
type bootTest struct {
	ui                        *output.Printer
	options                   boot.Options
	machine                   gallery.Machine // flags first; a source fills in what is still empty
	secureBootGiven           bool
	image                     imagefile.Input
	dataDisks                 []string
	expect, memory, serialLog string
	cacheDir, cacheSize       string
	diskBus, networkCard, mac string
	require                   []string
}

// bootFailure is the error for a guest that did not boot. No other error of the command has the same exit code.
type bootFailure string

func (f bootFailure) Error() string { return string(f) }

func (bootFailure) Is(target error) bool { return target == gallery.ErrVerification }

func BootTest(env *cli.Env) *cobra.Command {
	b := bootTest{ui: env.UI}
	cmd := &cobra.Command{
		Use:     "boot-test [GALLERY/IMAGE/VERSION|FILE]",
		GroupID: cli.GroupRelease,
		Args:    cobra.MaximumNArgs(1),
		Short:   "Boot a version or a disk image in QEMU, and report whether it comes up",
		Long: `Boot a version or a disk image in QEMU, with KVM if that works and else emulated. The disk is never
changed, and the guest reaches no network. Of a version, only what the boot reads is fetched. Without an
argument, as an agent's check, the command tests the version that is being installed.

The test passes when the guest's OS has obtained an address and has finished booting. The signs of that are
a login prompt on the serial console, a response from SSH or RDP, or the end of cloud-init. If the guest
uses its serial console, SSH alone counts only after a minute, and not while the console shows that the
boot is waiting. Failed units cause a warning; --require makes SSH or cloud-init a condition.

The exit code is 0 for a pass and 9 for a failure. Any other code means that the image could not be tested.`,
		Example: `  loggia boot-test prod/debian/1.2.0
  loggia boot-test disk.qcow2 --serial-log serial.txt --screenshot screen.png
  loggia boot-test disk.qcow2 --cpu x86-64-v2-AES --disk-bus scsi --require ssh,cloud-init`,
	}
	f := cmd.Flags()
	f.DurationVar(&b.options.Timeout, "timeout", 10*time.Minute, "how long the guest may take to boot")
	f.StringVar(&b.expect, "expect", "", "regular expression that a line of the serial console must match, in place of the usual signs")
	f.BoolVar(&b.options.NoNetwork, "no-network", false, "do not require an address from DHCP, for an image with a static address")
	f.StringSliceVar(&b.require, "require", nil, "what must also work: ssh (it responds), cloud-init (it ends without errors), or both")
	f.StringVar(&b.serialLog, "serial-log", "", "save the text of the serial console to this file")
	f.StringVar(&b.options.Screenshot, "screenshot", "", "save the last screen to this PNG file")
	f.BoolVar(&b.options.Emulate, "emulate", false, "do not try KVM")
	f.StringVar(&b.memory, "memory", "2GiB", "memory of the guest")
	f.StringVar(&b.machine.Generation, "generation", "", "V1 for BIOS or V2 for UEFI (default: the definition's, or by the partitions)")
	f.StringVar(&b.machine.Architecture, "architecture", "", "x64 or Arm64 (default: the definition's, or x64)")
	f.StringVar(&b.machine.OSType, "os-type", "", "Linux or Windows (default: the definition's, or Linux)")
	f.BoolVar(&b.options.Machine.SecureBoot, "secure-boot", false, "enforce Secure Boot (default: if the definition requires it)")
	f.StringVar(&b.options.Machine.CPU, "cpu", "",
		"CPU model: host, x86-64-v1 to x86-64-v4, x86-64-v2-AES or one of QEMU's (default: that of the agent's driver, or host)")
	f.StringVar(&b.diskBus, "disk-bus", "", "virtio, scsi or sata (default: that of the agent's driver, or virtio, or sata for Windows)")
	f.StringVar(&b.networkCard, "network-card", "",
		"virtio, e1000, e1000e, rtl8139 or vmxnet3 (default: that of the agent's driver, or virtio, or e1000e for Windows)")
	f.StringVar(&b.mac, "mac", "", "MAC address of the network card (default: a random one)")
	f.StringArrayVar(&b.dataDisks, "data-disk", nil, "data disk of a FILE, as LUN=FILE (repeatable)")
	input.AddImageFlags(cmd, &b.image)
	addCacheFlags(cmd, &b.cacheDir, &b.cacheSize)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := b.parseFlags(cmd)
		switch {
		case err != nil:
		case len(args) == 0:
			err = b.testInstalled(cmd.Context())
		case namesVersion(args[0]):
			err = env.CallWithName(3, b.testVersion)(cmd, args)
		default:
			err = b.testFile(cmd.Context(), "file "+args[0], args[0])
		}
		switch {
		case err == nil || errors.As(err, new(bootFailure)):
			return err
		case cmd.Context().Err() != nil:
			return exit.Interruption("could not test: interrupted")
		case exit.Code(err) == exit.Verification: // damaged data must not get the exit code of a boot failure
			return fmt.Errorf("could not test: %v", err)
		}
		return fmt.Errorf("could not test: %w", err)
	}
	return cmd
}

// namesVersion reports whether an argument has the form of a version's name, and is no existing file.
func namesVersion(arg string) bool {
	info, err := os.Stat(arg)
	return (err != nil || info.IsDir()) && strings.Count(arg, "/") == 2 && arg[0] != '/' && arg[0] != '.'
}

func (b *bootTest) parseFlags(cmd *cobra.Command) error {
	memory, err := config.ParseBytes(b.memory)
	if err != nil || memory < 128<<20 {
		return clierr.Usagef("--memory %q: must be a size of at least 128MiB, such as 4GiB", b.memory)
	}
	b.options.Machine.Memory = int64(memory)
	b.options.Warn = b.ui.Warn
	b.secureBootGiven = cmd.Flags().Changed("secure-boot")
	if b.options.Timeout <= 0 {
		return clierr.Usagef("--timeout %s: must be positive, such as 10m", b.options.Timeout)
	}
	if cmd.Flags().Changed("expect") {
		if b.options.Expect, err = regexp.Compile(b.expect); err != nil {
			return clierr.Usagef("--expect %q: must be a regular expression: %w", b.expect, err)
		} else if b.options.Expect.MatchString("") {
			return clierr.Usagef("--expect %q: must not match an empty line; name text that the booted guest prints", b.expect)
		}
	}
	if err := b.parseRequirements(); err != nil {
		return err
	}
	if err := b.parseDevices(); err != nil {
		return err
	}
	return input.CheckParentDirectory(b.options.Screenshot)
}

// useDefaults fills in the machine settings that no flag or earlier call has set.
func (b *bootTest) useDefaults(m gallery.Machine, secureBoot bool) {
	b.machine = b.machine.Or(m)
	if secureBoot && !b.secureBootGiven {
		b.options.Machine.SecureBoot = true
	}
}

// testInstalled tests the version that an agent is installing. The agent describes it in the environment variables of
// its check command.
func (b *bootTest) testInstalled(ctx context.Context) error {
	file := os.Getenv("LOGGIA_FILE")
	generation := map[string]string{"false": gallery.GenerationV1, "true": gallery.GenerationV2}
	if file == "" {
		return clierr.Usagef("name GALLERY/IMAGE/VERSION or a FILE; only an agent's check, which has LOGGIA_FILE, needs neither")
	}
	// The platform will use the file as it is, so a raw disk that looks like an archive must not be unpacked.
	b.image.Format = cmp.Or(b.image.Format, strings.TrimSuffix(os.Getenv("LOGGIA_FORMAT"), "-dynamic"))
	b.image.AsIs = true
	for lun := range strings.FieldsSeq(os.Getenv("LOGGIA_LUNS")) {
		b.dataDisks = append(b.dataDisks, lun+"="+os.Getenv("LOGGIA_FILE_"+lun))
	}
	b.useDefaults(gallery.Machine{
		OSType:       os.Getenv("LOGGIA_OS_TYPE"),
		Architecture: os.Getenv("LOGGIA_ARCHITECTURE"),
		Generation:   generation[os.Getenv("LOGGIA_UEFI")],
	}, os.Getenv("LOGGIA_SECURE_BOOT") == "true")
	b.useDriverDevices()
	return b.testFile(ctx, cmp.Or(strings.Trim(os.Getenv("LOGGIA_IMAGE")+"/"+os.Getenv("LOGGIA_VERSION"), "/"), file), file)
}

func (b *bootTest) testFile(ctx context.Context, name, file string) error {
	sources, err := publishcmd.OpenSources(ctx, b.ui, file, b.image, b.dataDisks)
	if err != nil {
		return err
	}
	defer publish.CloseSources(sources)
	for _, s := range sources {
		disk, _ := os.Stat(s.Path)
		for _, path := range []string{b.serialLog, b.options.Screenshot} {
			if out, err := os.Stat(path); err == nil && os.SameFile(disk, out) {
				return clierr.Usagef("%q is a disk of this test; choose another file for --serial-log or --screenshot", path)
			}
		}
		b.options.Disks = append(b.options.Disks, boot.LocalDisk{Source: s.Disk})
	}
	b.useDefaults(gallery.Machine(image.ParseDescriptor(sources[0].Disk.Image.Descriptor)), false)
	if image.BIOSOnly(sources[0].Disk) && b.machine.Architecture != gallery.ArchArm64 && !b.options.Machine.SecureBoot {
		b.useDefaults(gallery.Machine{Generation: gallery.GenerationV1}, false)
	}
	result, err := b.boot(ctx, name)
	for _, s := range sources {
		err = cmp.Or(err, s.Disk.Check())
	}
	if err != nil {
		return err
	}
	return b.report(name, result)
}

func (b *bootTest) testVersion(cmd *cobra.Command, cl *client.Client, n []string) error {
	if len(b.dataDisks) > 0 || !b.image.IsDefault() {
		return clierr.Usagef("%q is not a file; omit --data-disk, --format, --member, --checksum, --as-is and --force",
			strings.Join(n, "/"))
	}
	cache := lazy.Options{CacheDir: b.cacheDir, Log: journal.NewLogger("text", slog.LevelWarn, b.ui.Err)}
	if err := parseCacheSize(&cache, b.cacheSize); err != nil {
		return clierr.Usage(err)
	}

	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	v, err := trust.ResolveForHost(ctx, cl, n, "", b.ui.Err)
	if err != nil {
		return err
	}
	if err := trust.CheckUsable(v, b.ui.Err); err != nil {
		return err
	}
	osDisk, err := param.FindDisk(v, "os")
	if err != nil {
		return err
	}

	definition, err := cl.Image(ctx, n[0], n[1])
	if err != nil {
		return err
	}
	b.useDefaults(gallery.Machine{
		OSType:       definition.OSType,
		Generation:   definition.HyperVGeneration,
		Architecture: definition.Architecture,
	}, definition.RequiresSecureBoot(v.Name))

	removeCache, err := chooseCacheDir(&cache, b.ui.Warn)
	if err != nil {
		return err
	}
	defer removeCache()

	var disks []*lazy.Disk
	for _, d := range slices.SortedFunc(slices.Values(v.Disks), func(a, b v1.Disk) int { return a.LUN - b.LUN }) {
		if cache.Root, err = digest.Parse(d.Root); err != nil {
			return fmt.Errorf("root of the disk: %w", err)
		}
		disk, err := lazy.Open(ctx, newRetryingSource(cl, v, d, b.options.Timeout, cache.Log), cache)
		if err != nil {
			return err
		}
		defer disk.Close()
		disks = append(disks, disk)
		b.options.Disks = append(b.options.Disks, disk)
	}

	var prefetch sync.WaitGroup
	prefetch.Go(func() {
		hint := bootHint{client: cl, version: v, disk: osDisk, log: cache.Log}
		if order := hint.load(ctx); order != nil {
			hint.prefetch(ctx, disks[0], order)
		}
	})

	name := n[0] + "/" + n[1] + "/" + v.Name
	result, err := b.boot(ctx, name)
	cancel()
	prefetch.Wait()
	if err != nil {
		return err
	}
	return b.report(name, result)
}

func (b *bootTest) boot(ctx context.Context, name string) (result boot.Result, err error) {
	is := func(flag, value, usual, other string) bool {
		if value != "" && !strings.EqualFold(value, usual) && !strings.EqualFold(value, other) {
			err = clierr.Usagef("--%s %q: must be %s or %s", flag, value, usual, other)
		}
		return strings.EqualFold(value, other)
	}

	m := &b.options.Machine
	m.UEFI = !is("generation", b.machine.Generation, gallery.GenerationV2, gallery.GenerationV1)
	m.Arm64 = is("architecture", b.machine.Architecture, gallery.ArchX64, gallery.ArchArm64)
	m.Windows = is("os-type", b.machine.OSType, "Linux", "Windows")
	if err != nil {
		return result, err
	}

	if err := checkCPUFlag(*m); err != nil {
		return result, err
	}
	if !m.UEFI && (m.Arm64 || m.SecureBoot) {
		return result, clierr.Usagef("generation V1 has a BIOS, but Arm64 and Secure Boot need UEFI; use --generation V2")
	}
	if m.Windows && b.options.RequireCloudInit {
		return result, clierr.Usagef("--require cloud-init: a Windows guest gets no seed for cloud-init; use --expect")
	}

	if b.serialLog != "" {
		log, err := os.Create(b.serialLog)
		if err != nil {
			return result, clierr.Usagef("--serial-log: %w", err)
		}
		defer log.Close()
		b.options.SerialLog = log
	}

	b.ui.Notef("booting %s (%s) for up to %s", printable.Line(name), m, textinput.FormatDuration(b.options.Timeout))
	result, err = boot.Test(ctx, b.options)
	mayNeedBIOS := err == nil && !result.Passed && m.UEFI && !m.Arm64
	if mayNeedBIOS && image.BIOSOnly(exportReader{ctx, b.options.Disks[0]}) {
		result.Warnings = append(result.Warnings, "the disk is partitioned for a BIOS and has no EFI partition; "+
			"it needs --generation V1, in the test and in its definition")
	}
	return result, err
}

func (b *bootTest) report(name string, r boot.Result) error {
	accelerator := "emulated"
	if r.KVM {
		accelerator = "KVM"
	}
	details := fmt.Sprintf("the boot test after %.0fs (%s, %s): %s", r.Seconds, b.options.Machine, accelerator, r.Summary)
	if !r.Passed {
		for _, line := range r.Serial {
			fmt.Fprintln(b.ui.Err, "serial:", line)
		}
	}
	for _, warning := range r.Warnings {
		b.ui.Warn(warning)
	}
	if !b.ui.PrintsTables() {
		if err := b.ui.Print(r, output.Table{}); err != nil {
			return err
		}
	} else if r.Passed {
		fmt.Fprintln(b.ui.Out, printable.Line(name), "passed", details)
	}
	if r.Passed {
		return nil
	}
	return bootFailure(printable.Line(name) + " failed " + details)
}
