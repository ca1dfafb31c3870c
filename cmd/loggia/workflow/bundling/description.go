// Package bundling creates, imports and extracts bundles: single files that carry a version between clusters.
package bundling

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/signature"
	"loggia/transfer/manifest"
)

// Description is the JSON in a bundle's header, as specified in docs/reference/formats/wire.md. It does not reuse the
// API's types, so that a change to the API does not change the file format.
type Description struct {
	Name       string      `json:"name"`           // GALLERY/IMAGE/VERSION
	Base       string      `json:"base,omitempty"` // GALLERY/IMAGE/VERSION
	Published  time.Time   `json:"published,omitzero"`
	Encrypted  bool        `json:"encrypted,omitempty"` // in its cluster; the bundle never is
	Definition Definition  `json:"definition"`
	Settings   Settings    `json:"settings"`
	App        *App        `json:"application,omitempty"`
	Disks      []Disk      `json:"disks"`
	Signatures []Signature `json:"signatures,omitempty"`
}

// Settings holds the settings of the version that do not depend on its cluster.
type Settings struct {
	ExcludeFromLatest bool              `json:"excludeFromLatest,omitempty"`
	EndOfLife         *time.Time        `json:"endOfLifeDate,omitempty"`
	Tags              map[string]string `json:"tags,omitempty"`
	SHA256            bool              `json:"sha256,omitempty"` // the cluster keeps the SHA-256 of the raw disks
}

// App holds the scripts of an application version.
type App struct {
	Install          string `json:"install"`
	Remove           string `json:"remove"`
	Update           string `json:"update,omitempty"`
	PackageFile      string `json:"packageFileName,omitempty"`
	ConfigFile       string `json:"configFileName,omitempty"`
	RerunAfterReboot bool   `json:"rerunAfterReboot,omitempty"`
}

// Disk describes one disk, or one file of an application.
type Disk struct {
	LUN  int           `json:"lun"`
	Size int64         `json:"size"`
	Root digest.Digest `json:"root"`
	Base *BaseDisk     `json:"base,omitempty"`
}

// BaseDisk is the disk whose data the bundle leaves out.
type BaseDisk struct {
	Size int64         `json:"size"`
	Root digest.Digest `json:"root"`
}

// Signature is a Sigstore bundle and the GALLERY/IMAGE in its statement.
type Signature struct {
	SignedAs string          `json:"signedAs"`
	Bundle   json.RawMessage `json:"bundle"`
}

// Key returns the id of the key that the signature claims to be made with.
func (s Signature) Key() string {
	parsed, _ := signature.ParseBundle(s.Bundle) // checked by parseDescription
	return parsed.KeyHint
}

// Label returns "os" or the LUN.
func (d Disk) Label() string {
	if d.LUN == gallery.LUNOS {
		return "os"
	}
	return fmt.Sprint(d.LUN)
}

func parseName(name string) (signing.Name, error) {
	const maxName = 512
	parts := strings.Split(name, "/")
	unprintable := func(r rune) bool { return r <= ' ' || r > '~' }
	if len(parts) == 3 && len(name) <= maxName && !slices.Contains(parts, "") && !strings.ContainsFunc(name, unprintable) {
		if _, err := gallery.ParseVersion(parts[2]); err == nil {
			return signing.Name{Gallery: parts[0], Image: parts[1], Version: parts[2]}, nil
		}
	}
	return signing.Name{}, fmt.Errorf("the name %.200q is not GALLERY/IMAGE/VERSION", name)
}

// Source returns the name of the version in the cluster that the bundle was created from.
func (d Description) Source() signing.Name {
	n, _ := parseName(d.Name) // checked by parseDescription
	return n
}

// parseDescription decodes a description and validates the fields that the commands rely on. disks is the number of
// disks in the bundle. The settings are left to the cluster, which validates them during an import.
func parseDescription(text []byte, disks int) (d Description, err error) {
	if err := json.Unmarshal(text, &d); err != nil {
		return d, fmt.Errorf("its description is not valid: %.200v", err)
	}

	name, err := parseName(d.Name)
	if err == nil && d.Base != "" {
		_, err = parseName(d.Base)
	}
	switch {
	case err != nil:
		return d, err
	case strings.HasPrefix(name.Image, "@") != (d.App != nil):
		return d, errors.New("its name and its scripts disagree on whether it holds an application")
	case len(d.Disks) != disks:
		return d, fmt.Errorf("it describes %d disks, but holds %d", len(d.Disks), disks)
	case len(d.Signatures) > gallery.MaxSignatures:
		return d, fmt.Errorf("it has %d signatures; the limit is %d", len(d.Signatures), gallery.MaxSignatures)
	}

	validSize := func(size int64) bool { return size >= 1 && size <= manifest.MaxLength }
	for i, disk := range d.Disks {
		switch {
		case disk.LUN < gallery.LUNOS || disk.LUN > gallery.MaxLUN || i > 0 && disk.LUN <= d.Disks[i-1].LUN:
			return d, fmt.Errorf("LUN %d is out of range or out of order", disk.LUN)
		case !validSize(disk.Size) || disk.Root.IsZero():
			return d, fmt.Errorf("disk %s lacks a valid size or root", disk.Label())
		case disk.Base != nil && (d.Base == "" || !validSize(disk.Base.Size) || disk.Base.Root.IsZero()):
			return d, fmt.Errorf("the base of disk %s lacks a name, a valid size or a root", disk.Label())
		}
	}

	for _, s := range d.Signatures {
		if err := d.checkSignature(s); err != nil {
			return d, err
		}
	}
	return d, nil
}

// checkSignature checks that the digest in a signature is that of this version's statement. It uses no key, so it does
// not prove that the signature is authentic; Verify does that.
func (d Description) checkSignature(s Signature) error {
	parsed, err := signature.ParseBundle(s.Bundle)
	if err != nil {
		return fmt.Errorf("a signature is not valid: %w", err)
	}
	statement, err := d.version(d.Source()).Statement(s.SignedAs, nil)
	if err == nil && sha256.Sum256(statement) != parsed.Digest {
		err = fmt.Errorf("the signature by key %s is not for the name and content of %s", parsed.KeyHint, d.Name)
	}
	return err
}

// version returns a v1.Version named n that has the fields that a signature covers.
func (d Description) version(n signing.Name) v1.Version {
	v := v1.Version{Gallery: n.Gallery, Image: n.Image, Name: n.Version, Published: d.Published}
	if a := d.App; a != nil {
		v.App = &v1.App{
			Install:          a.Install,
			Remove:           a.Remove,
			Update:           a.Update,
			PackageFile:      a.PackageFile,
			ConfigFile:       a.ConfigFile,
			RerunAfterReboot: a.RerunAfterReboot,
		}
	}
	for _, disk := range d.Disks {
		v.Disks = append(v.Disks, v1.Disk{LUN: disk.LUN, Size: disk.Size, Root: disk.Root.String()})
	}
	return v
}

// signaturesAs returns the signatures as a cluster lists them for the name n.
func (d Description) signaturesAs(n signing.Name) (all []v1.Signature) {
	for _, s := range d.Signatures {
		if strings.EqualFold(s.SignedAs, n.SignedImage()) {
			s.SignedAs = ""
		}
		all = append(all, v1.Signature{SignedAs: s.SignedAs, Key: s.Key(), Bundle: s.Bundle})
	}
	return all
}

// Verify returns the trusted key that signed the version under the name n. The disks are bound to the signature by
// their roots, which every read verifies.
func (d Description) Verify(policy signing.Policy, n signing.Name) (signature.PublicKey, error) {
	return policy.VerifyList(n, d.version(n), nil, d.signaturesAs(n))
}

// CheckOwnName fails if the bundle's own name must not be used as the destination of an import, because Verify would not
// cover it. Anyone can change that name, and if policy.SignedAs names another image, it is not part of the signed statement.
func (d Description) CheckOwnName(policy signing.Policy) error {
	if policy.SignedAs == "" || strings.EqualFold(policy.SignedAs, d.Source().SignedImage()) {
		return nil
	}
	return &gallery.Error{
		Kind: gallery.ErrVerification,
		Message: fmt.Sprintf("the bundle calls itself %s, which a signature "+
			"of %s does not cover; give the destination GALLERY/IMAGE/VERSION as an argument", d.Name, policy.SignedAs),
	}
}

// describe returns the description of a version without its base, its signatures and its exclusion from latest.
func describe(v v1.Version, image v1.Image) (Description, error) {
	d := Description{
		Name:       nameOf(v),
		Published:  v.Published,
		Encrypted:  v.HasEncryptedDisks(),
		Definition: describeDefinition(image),
		Settings:   Settings{EndOfLife: v.EndOfLife, Tags: v.Tags},
	}
	if a := v.App; a != nil {
		d.App = &App{
			Install:          a.Install,
			Remove:           a.Remove,
			Update:           a.Update,
			PackageFile:      a.PackageFile,
			ConfigFile:       a.ConfigFile,
			RerunAfterReboot: a.RerunAfterReboot,
		}
	}
	for _, disk := range v.Disks {
		root, err := digest.Parse(disk.Root)
		if err != nil {
			return d, fmt.Errorf("root of a disk of %s: %w", d.Name, err)
		}
		d.Disks = append(d.Disks, Disk{LUN: disk.LUN, Size: disk.Size, Root: root})
		d.Settings.SHA256 = d.Settings.SHA256 || disk.SHA256 != ""
	}
	slices.SortFunc(d.Disks, func(a, b Disk) int { return cmp.Compare(a.LUN, b.LUN) })
	return d, nil
}

// nameOf returns a version's name. For a directly shared version it returns the owner's name for it, because the
// unique name has the gallery name in capitals.
func nameOf(v v1.Version) string {
	if _, shared := gallery.ParseSharedName(v.Gallery); shared {
		v.Gallery = strings.ToLower(v.Gallery)
	}
	return signing.Name{Gallery: v.Gallery, Image: v.Image}.SignedImage() + "/" + v.Name
}
