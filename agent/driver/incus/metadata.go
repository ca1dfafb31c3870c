package incus

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"os"

	"loggia/agent/driver"
	"loggia/internal/feedformat"
)

// metadata returns an image's metadata.yaml, in the JSON subset of YAML. The loggia.* properties are part of the
// fingerprint, so it differs from that of the same version in a feed or under another alias.
func metadata(r driver.Release, alias string) ([]byte, error) {
	architecture := feedformat.Identity{Architecture: r.Architecture}.KernelArchitecture()
	// There is no "release": Incus would take a version number for an old release of the distribution.
	properties := map[string]string{
		"architecture":    architecture,
		"description":     r.Image + " " + r.Version,
		"os":              feedformat.IncusOS(r.Image, r.OSType == "Windows"),
		"version":         r.Version,
		"loggia.alias":    alias,
		"loggia.source":   r.Gallery + "/" + r.Image + "/" + r.Version,
		"loggia.firmware": "uefi",
	}
	// Firmware and TPM are settings of an instance. An image can only forbid Secure Boot.
	switch {
	case !r.UEFI:
		properties["loggia.firmware"], properties["requirements.secureboot"] = "bios", "false"
	case r.SecureBoot:
		properties["loggia.firmware"] = "uefi-secureboot"
	}
	if r.TPM {
		properties["loggia.tpm"] = "required"
	}
	return json.Marshal(struct {
		Architecture string            `json:"architecture"`
		Created      int64             `json:"creation_date"`
		Properties   map[string]string `json:"properties"`
	}{architecture, max(r.Published.Unix(), 1), properties})
}

// fingerprint returns the identifier that Incus will give to an image.
func fingerprint(archive []byte, disk string) (string, error) {
	f, err := os.Open(disk)
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	sum.Write(archive)
	if _, err := io.Copy(sum, f); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}
