package gallery

import "loggia/internal/checksum"

// ImportOptions specifies how the file of an import is read. A retry of a failed import may change them.
type ImportOptions struct {
	Checksum string `cbor:"1,keyasint,omitempty"` // sha256:HEX or sha512:HEX of the file as downloaded
	Member   string `cbor:"2,keyasint,omitempty"` // the disk's name in an archive
	AsIs     bool   `cbor:"3,keyasint,omitempty"` // do not unpack the file or check that it is a disk

	// Only mirrors set the rest.

	// Mirrored makes apply remove the version instead of completing it, if the image has or had its content.
	Mirrored  bool   `cbor:"4,keyasint,omitempty" since:"12"`
	Validator string `cbor:"5,keyasint,omitempty" since:"12"` // stands in for Checksum: the file must still have it
	Signature string `cbor:"6,keyasint,omitempty" since:"12"` // a detached PGP signature of the file, in base64
	Keyring   string `cbor:"7,keyasint,omitempty" since:"12"` // armored public keys for Signature
}

func (f *faults) importOptions(at string, i *Import) {
	f.unless(i.URI != "" || i.Options == ImportOptions{}, at, "checksum, member and asIs require a URI")
	f.text(at+".member", i.Options.Member, MaxText)
	if i.Options.Checksum != "" {
		_, err := checksum.Parse(i.Options.Checksum)
		f.unless(err == nil, at+".checksum", "%v", err)
	}
}

// ImportsAllDisks reports whether one import is the only source of an image version, so that it may
// supply data disks too.
func (v *ImageVersion) ImportsAllDisks() bool {
	return v.Ref.Content() == ContentDisk && len(v.Imports) == 1 && len(v.Disks) == 0
}
