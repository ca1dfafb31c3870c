package input

import (
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/trust"
)

// AddImageFlags adds the flags that say how a local image is read.
func AddImageFlags(cmd *cobra.Command, i *imagefile.Input) {
	cmd.Flags().StringVar(&i.Format, "format", "", "require this disk format: raw, qcow2, vhd, vhdx, vmdk or vdi (default: detect)")
	AddImportFlags(cmd, i)
	AddForceReadFlag(cmd, i)
}

// AddForceReadFlag adds the flag that overrides imagefile.Input.CheckNotWritten.
func AddForceReadFlag(cmd *cobra.Command, i *imagefile.Input) {
	cmd.Flags().BoolVar(&i.Force, "force", false, "read a file or device that a VM or another program has open for writing")
}

// AddImportFlags adds those of AddImageFlags that also apply to an image that a node downloads.
func AddImportFlags(cmd *cobra.Command, i *imagefile.Input) {
	f := cmd.Flags()
	f.BoolVar(&i.AsIs, "as-is", false,
		"do not unpack the file, and accept it even if it does not look like a complete disk or is all zeros")
	f.StringVar(&i.Member, "member", "", "name of the disk in an archive that holds several")
	f.Var(checksumFlag{&i.Checksum}, "checksum",
		"verify the file as downloaded: its SHA-256 or SHA-512, or a file that lists it, such as SHA256SUMS")
}

// AddFormatFlags adds the flags that say how a disk is written.
func AddFormatFlags(cmd *cobra.Command, ui *output.Printer, o *imagefile.Output) {
	f := cmd.Flags()
	f.StringVar(&o.Format, "format", "auto",
		"raw, qcow2, vhd (fixed, for Azure), vhd-dynamic, vhdx, vmdk (stream-optimized), or auto to follow the file extension")
	f.BoolVar(&o.Compress, "compress", false, "compress the clusters of a qcow2 (zstd, for QEMU 5.1 and later)")
	f.BoolVar(&o.RoundUp, "round-up", false, "pad a VHD with zeros to a whole number of MiB, as Azure requires")
	AddOutputFlags(cmd, ui, o)
}

// AddOutputFlags adds those of AddFormatFlags that also apply to the files of an application.
func AddOutputFlags(cmd *cobra.Command, ui *output.Printer, o *imagefile.Output) {
	o.ProtectStdout = ui.ProtectOutput
	cmd.Flags().BoolVar(&o.Force, "force", false,
		"overwrite a file or device that a VM or another program is using, or create a regular file in /dev")
	cmd.Flags().Var(modeFlag{&o.Mode}, "mode", "mode of the file, such as 0640 (default: only its owner can read an encrypted version)")
}

type modeFlag struct{ mode *fs.FileMode }

func (f modeFlag) String() string {
	if *f.mode == 0 {
		return ""
	}
	return fmt.Sprintf("%04o", uint32(*f.mode))
}

func (f modeFlag) Type() string { return "string" }

func (f modeFlag) Set(s string) (err error) {
	*f.mode, err = imagefile.ParseMode(s)
	return err
}

type checksumFlag struct{ sum *imagefile.Checksum }

func (f checksumFlag) String() string { return string(*f.sum) }

func (f checksumFlag) Type() string { return "string" }

func (f checksumFlag) Set(s string) (err error) {
	*f.sum, err = imagefile.ParseChecksum(s)
	return err
}

// AddTrustFlags adds the flags that make a command accept only signed versions.
func AddTrustFlags(cmd *cobra.Command, o *trust.Options) {
	cmd.Flags().StringArrayVar(&o.KeyFiles, "verify-key", nil,
		"require a signature by a public key in this PEM file, or exit with 9; repeat to accept any of several keys")
	cmd.Flags().StringVar(&o.Policy.SignedAs, "signed-as", "",
		"with --verify-key: the GALLERY/IMAGE that was signed, if the version was copied from there")
}
