// Package driver is the interface between the host agent and a platform that stores images.
//
// The agent decides what to do and keeps the journal. A driver has no state of its own, and reads back every change,
// because several platforms report success after a failure. The agent may be killed at any point of any method.
package driver

import (
	"context"
	"errors"
	"time"

	"loggia/diskformat"
)

// ErrInUse means that an object was kept because VMs use it, or may use it.
var ErrInUse = errors.New("in use")

// Driver installs the versions of one followed name. Its methods are not called concurrently.
type Driver interface {
	// Staging returns the format and the directory in which the agent must download disks for Install.
	Staging() Staging
	// Plan chooses the object for a release, and changes nothing. The agent checks that the object is Absent and writes it
	// to its journal before it calls Install. Followed names whose drivers plan the same ID share the object.
	Plan(ctx context.Context, r Release) (Object, error)
	// Install creates an Absent object, without making it current. It fails if something else is in its place.
	Install(ctx context.Context, o Object, r Release) error
	// Inspect returns the state of an object on the platform.
	Inspect(ctx context.Context, o Object) (State, error)
	// Switch makes an object the current one, and undoes its withdrawal. If to is nil, no object is current afterwards.
	// owned lists the objects installed for this name, including to and those of a gallery that the name followed
	// earlier. Switch changes nothing if the platform is in that state already. It never gives the current name to a
	// second object: if an object that is not owned has the name, a switch to an object fails, and a switch to nil
	// leaves the foreign object alone.
	Switch(ctx context.Context, to *Object, owned []Object) error
	// Withdraw keeps new VMs from using an object that is not current, as far as the platform allows and without harming
	// running VMs. It may delete the object. It can be repeated.
	Withdraw(ctx context.Context, o Object) error
	// Remove deletes an object that is not current, or the remains of a Partial one. It fails with ErrInUse if that
	// could harm a VM. It can be repeated.
	Remove(ctx context.Context, o Object) error
}

// Finder is a Driver that can recognize its objects without the journal, so that the agent can adopt them after its
// state was lost or restored from a backup. Neither its markers nor its proof of ownership may depend on Env.WorkDir,
// which changes with the state directory and the followed gallery.
type Finder interface {
	// Find lists the complete objects, withdrawn or not, that an agent has installed for this Env.Name and Env.Channel in
	// the configured place, except those with the ID of a known one. The agent calls it after each start, until it
	// succeeds. It adopts the objects of the image that it follows, and then withdraws and prunes them like any other.
	//
	// Clones and snapshots inherit markers, so a marker counts only if it names the object's own ID. An object of
	// release 0.4.0 has no such marker. Find may return it, without Roots, if its other properties rule out a clone.
	//
	// Find fails if something that is neither known nor verified has the current name, and says how to resolve that. It
	// returns the verified objects even then. It may add markers to known objects, and changes nothing else.
	Find(ctx context.Context, known []Object) ([]Found, error)
}

// Locator is a Driver that cannot tell its own objects from foreign ones, but can compute which object would hold a
// version. After each start, the agent looks up the revoked versions in this way. It reports an error if one of them
// exists on the platform and is not in the journal.
type Locator interface {
	Locate(version string) Object
}

// Attacher is a Driver that knows the devices of the VMs that are created from its objects.
type Attacher interface {
	Devices(context.Context, Release) Devices
}

// Devices names virtual hardware as loggia boot-test does, or else as the platform does. An empty field is unknown.
type Devices struct {
	CPU         string // such as host or x86-64-v2-AES
	DiskBus     string // such as virtio, sata, or scsi for VirtIO SCSI
	NetworkCard string // such as virtio or e1000
}

// Found is an object that exists on the platform but is not in the journal. It has all the fields that Plan and the
// agent had set.
type Found struct {
	Object
	Current bool // the object has the current name; if several have it, the next Switch corrects that
}

// Env is what the agent gives to the constructor of a driver: func New(Config, Env) (Driver, error).
type Env struct {
	Name    string // the prefix of object names; by default the image's name
	Channel string // a channel, or latest
	WorkDir string // a private directory, for small temporary files
	BaseDir string // the configuration file's directory, to which paths in it are relative
	Runner  Runner
}

// Staging describes the disk files that a driver takes.
type Staging struct {
	Format  diskformat.Format
	Dynamic bool // a dynamic VHD instead of a fixed one
	// Dir, if set, is where the agent downloads disks, under hidden names, so that Install can rename or link them.
	// Otherwise it downloads to its state directory, and Install leaves the files there.
	Dir string
}

// Release is a verified version, with the settings of its definition.
type Release struct {
	Gallery, Image string
	// Version is used in the names of objects. It is the version number, with a suffix as in 1.2.0-1a2b3c4d if the host
	// holds other content under that number.
	Version         string
	Published       time.Time
	OSType          string // Linux or Windows
	Architecture    string // x64 or Arm64
	UEFI            bool   // generation V2
	SecureBoot, TPM bool   // the definition's security type requires them
	Encrypted       bool   // in the cluster; its files are private, unless the operator has chosen a mode
	Disks           []Disk // the OS disk first
}

// Disk is a downloaded disk.
type Disk struct {
	LUN  int    // -1 is the OS disk
	Size int64  // guest bytes
	Path string // absolute
}

// Object is an installed version, as the journal stores it.
type Object struct {
	Version string `json:"version"`
	// ID identifies the object on this host. With Data, it must tell the object from one that somebody else has created.
	ID string `json:"id"`
	// Files are the paths of the installed disks, in the order of Release.Disks, if they are local files. They seed the next
	// download. Otherwise the agent keeps its last download for that.
	Files []string          `json:"files,omitempty"`
	Data  map[string]string `json:"data,omitempty"` // the driver's own

	// The agent sets the rest after Plan. A Finder stores it on the platform during Install, and Find returns it.
	Image string `json:"image"` // GALLERY/IMAGE, in any case
	// Roots identify the content of the disks, in the order of Release.Disks. Each has 64 hexadecimal digits. If Find
	// leaves them out, the agent withdraws the object by its number, and installs the version again if it is wanted.
	Roots []string `json:"roots,omitempty"`
}

// State says whether an object exists on the platform, and whether it is complete.
type State int

const (
	Absent    State = iota // nothing, or something that is not the agent's
	Partial                // an interrupted installation or removal
	Installed              // complete, whether withdrawn or not
)
