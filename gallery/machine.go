package gallery

import "cmp"

// Machine holds the settings of an image definition that a disk image reveals. A field is empty if it is unknown.
type Machine struct {
	OSType       string `cbor:"1,keyasint,omitempty"`
	Generation   string `cbor:"2,keyasint,omitempty"`
	Architecture string `cbor:"3,keyasint,omitempty"`
}

// Validate checks the fields that are known.
func (m Machine) Validate() error {
	var f faults
	f.oneOf("machine.osType", m.OSType, "", OSLinux, OSWindows)
	f.oneOf("machine.generation", m.Generation, "", GenerationV1, GenerationV2)
	f.oneOf("machine.architecture", m.Architecture, "", ArchX64, ArchArm64)
	return f.err()
}

// Or returns m with the values of other for its unknown fields.
func (m Machine) Or(other Machine) Machine {
	return Machine{
		OSType:       cmp.Or(m.OSType, other.OSType),
		Generation:   cmp.Or(m.Generation, other.Generation),
		Architecture: cmp.Or(m.Architecture, other.Architecture),
	}
}
