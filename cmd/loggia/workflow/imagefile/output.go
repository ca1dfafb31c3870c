package imagefile

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"loggia/agent/localimage"
	v1 "loggia/api/v1"
	"loggia/diskformat"
	"loggia/internal/clierr"
	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/internal/progress"
	"loggia/internal/remedy"
	"loggia/transfer/pull"
)

const (
	formatAuto   = "auto"
	azureVHDUnit = 1 << 20 // Azure takes only VHDs whose disk size is a multiple of this
)

var OutputFormats = []string{"raw", "qcow2", "vhd", "vhd-dynamic", "vhdx", "vmdk", formatAuto}

// unwritableExtensions name the disk formats, archives and compressions that Loggia does not write.
var unwritableExtensions = strings.Fields(`vdi qcow qcow3 qed cow hdd hds dmg asif cloop vpc vhds vhdpmem avhd avhdx e01 ffu simg
	ova ovf box vma xva wim esd tar tgz txz tbz tbz2 tzst zip 7z rar cpio cab gz gzip xz zst zstd bz2 lz4 lz lzo lzma`)

// Output selects the format and the mode in which a disk is written.
type Output struct {
	Format   string
	Compress bool
	RoundUp  bool
	Force    bool        // overwrite a disk that is in use
	Mode     fs.FileMode // of the file; by default, an encrypted version is private
	// ProtectStdout, if set, is called before an encrypted version is written to standard output.
	ProtectStdout func()

	implicit bool // the format is raw only because nothing named another
}

func (o *Output) Is(formats ...diskformat.Output) bool {
	return slices.Contains(formats, diskformat.Output(o.Format))
}

// Resolve checks the options and the output, and replaces "auto" with the format that the extension names. isPackage
// says that the content is a file of an application, which may have any name.
func (o *Output) Resolve(out string, isPackage bool) error {
	extension := strings.TrimPrefix(strings.ToLower(filepath.Ext(out)), ".")
	switch {
	case o.Format != formatAuto:
	case isPackage:
		o.Format = string(diskformat.OutputRaw)
	case slices.Contains(unwritableExtensions, extension):
		return clierr.Usagef("%s %s: Loggia does not write .%s files; use .raw, .qcow2, .vhd, .vhdx or .vmdk, "+
			"or %s for a raw disk under this name", remedy.Output, out, extension, remedy.ChooseFormat.With("raw"))
	case diskformat.Format(extension).Readable():
		o.Format = extension
	default:
		o.Format = string(diskformat.OutputRaw)
		o.implicit = true
	}

	switch {
	case !slices.Contains(OutputFormats, o.Format):
		return clierr.Usagef("%s %q: must be one of %s", remedy.Format, o.Format, strings.Join(OutputFormats, ", "))
	case o.Compress && !o.Is(diskformat.OutputQCOW2):
		return clierr.Usagef("%s: requires %s, not %s", remedy.Compress, remedy.ChooseFormat.With("qcow2"), o.Format)
	case o.RoundUp && !o.Is(diskformat.OutputVHD, diskformat.OutputVHDDynamic):
		return clierr.Usagef("%s: requires %s or vhd-dynamic, not %s",
			remedy.RoundUp, remedy.ChooseFormat.With("vhd"), o.Format)
	case IsDevice(out) && !o.Is(diskformat.OutputRaw):
		return clierr.Usagef("%s %s: must be raw for the device %s", remedy.Format, o.Format, out)
	}
	return o.CheckOutput(out)
}

func IsDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeDevice != 0
}

// CheckOverwrite refuses to replace a seed in another format with a raw disk, unless that was requested.
func (o *Output) CheckOverwrite(out, seedPath string, seed localimage.Disk) error {
	outInfo, outErr := os.Stat(out)
	seedInfo, seedErr := os.Stat(seedPath)
	switch {
	case !o.implicit || outErr != nil || seedErr != nil || !os.SameFile(outInfo, seedInfo):
	case seed.Image.Unpacked:
		return clierr.Usagef("%s is compressed or an archive; choose another output, or %s to replace it",
			out, remedy.ChooseFormat.With("raw"))
	case seed.Format() != diskformat.Raw:
		return clierr.Usagef("%s is a %s image and would become raw; choose the output format with %s",
			out, seed.Format(), remedy.Format)
	}
	return nil
}

func (o *Output) warnAboutSize(size int64, log progress.Log) {
	if o.Is(diskformat.OutputVHD, diskformat.OutputVHDDynamic) && !o.RoundUp && size%azureVHDUnit != 0 {
		log.Warnf("Azure rejects this VHD because %d bytes is not a whole number of MiB; use %s", size, remedy.RoundUp)
	}
}

// Apply sets the format and the mode of a pull's output, and checks again at its end that the old file is not in use.
func (o *Output) Apply(opts *pull.Options, v v1.Version, root digest.Digest) {
	if out := opts.Out; out != Stdio {
		opts.Mode = o.Mode
		opts.Private = v.HasEncryptedDisks()
		opts.CheckReplace = func() error { return o.checkFileUnused(out) }
	} else if v.HasEncryptedDisks() && o.ProtectStdout != nil {
		o.ProtectStdout()
	}

	layout := func(size int64) (diskformat.Layout, error) {
		return diskformat.NewLayout(diskformat.Output(o.Format), size, [16]byte(root[:16]), v.Published)
	}
	switch {
	case o.Is(diskformat.OutputRaw):
	case o.Is(diskformat.OutputVMDK):
		opts.Repack = packVMDK
	case o.Compress:
		opts.Repack = packQCOW2
	case o.RoundUp:
		opts.Layout = func(size int64) (diskformat.Layout, error) {
			l, err := layout((size + azureVHDUnit - 1) / azureVHDUnit * azureVHDUnit)
			return roundedLayout{l}, err
		}
	default:
		opts.Layout = layout
	}
}

// roundedLayout is the layout of a VHD that --round-up has padded. It has its own name, so that a pull never resumes
// from the partial file of an unpadded VHD, whose footer would lie in the padding.
type roundedLayout struct{ diskformat.Layout }

func (l roundedLayout) Name() string { return l.Layout.Name() + "-rounded" }

// TempDirFor returns the directory for the temporary files of a pull: that of the output, or the system's temporary
// directory if the output is not a file, or if its file system cannot hold such files.
func TempDirFor(out string) string {
	if out == Stdio || IsDevice(out) {
		return os.TempDir()
	}
	dir := filepath.Dir(out)
	if features, err := hostfs.Probe(dir); err == nil && !features.Unlinked {
		return os.TempDir()
	}
	return dir
}
