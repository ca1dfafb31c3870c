package publish

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/remedy"
)

// Machine holds the settings of an image definition that an OVF descriptor declares. A field is empty if the descriptor
// does not declare it.
type Machine struct{ OSType, Generation, Architecture string }

type ovfSetting struct {
	Key   string `xml:"key,attr"`
	Value string `xml:"value,attr"`
}

// ovfSystem is the part of a descriptor that names the guest and its firmware. The firmware is a vendor's extension.
type ovfSystem struct {
	OS struct {
		ID          string `xml:"id,attr"`
		VMware      string `xml:"osType,attr"`
		VirtualBox  string `xml:"OSType"`
		Description string
	} `xml:"VirtualSystem>OperatingSystemSection"`
	Type        string       `xml:"VirtualSystem>VirtualHardwareSection>System>VirtualSystemType"`
	Config      []ovfSetting `xml:"VirtualSystem>VirtualHardwareSection>Config"`
	ExtraConfig []ovfSetting `xml:"VirtualSystem>VirtualHardwareSection>ExtraConfig"`
	Firmware    struct {
		Type string `xml:"type,attr"`
	} `xml:"VirtualSystem>Machine>Hardware>Firmware"`
}

var (
	linuxGuest   = regexp.MustCompile(`linux|ubuntu|debian|rhel|red ?hat|centos|fedora|suse|sles|photon|coreos`)
	windowsGuest = regexp.MustCompile(`\bwin|^(58|67|69|7[0-7]|103|105|11[1-7]) *$`) // a name, or only a CIM id
	armGuest     = regexp.MustCompile(`\barm-|arm64`)
)

// ParseDescriptor reads an OVF descriptor. An invalid one declares nothing.
func ParseDescriptor(text []byte) (m Machine) {
	var s ovfSystem
	decoder := xml.NewDecoder(bytes.NewReader(bytes.ToValidUTF8(text, []byte("?"))))
	decoder.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // only ASCII matters
	if decoder.Decode(&s) != nil {
		return m
	}

	guest := strings.ToLower(strings.Join([]string{s.OS.ID, s.OS.VMware, s.OS.VirtualBox, s.OS.Description}, " "))
	if linuxGuest.MatchString(guest) {
		m.OSType = "Linux"
	} else if windowsGuest.MatchString(guest) {
		m.OSType = "Windows"
	}

	firmware := s.Firmware.Type
	for _, setting := range append(s.ExtraConfig, s.Config...) {
		if setting.Key == "firmware" {
			firmware = setting.Value
		}
	}
	switch firmware = strings.ToLower(firmware); {
	case armGuest.MatchString(guest):
		m.Generation = gallery.GenerationV2
		m.Architecture = gallery.ArchArm64
	case strings.Contains(firmware, "efi"):
		m.Generation = gallery.GenerationV2
	case firmware == "bios", strings.Contains(s.Type, "vmx-"), strings.Contains(s.Type, "virtualbox"): // BIOS is their default
		m.Generation = gallery.GenerationV1
	}
	return m
}

// Definition returns the settings of a new definition, with the defaults for what is not declared.
func (m Machine) Definition() v1.Image {
	return v1.Image{
		OSType:           cmp.Or(m.OSType, "Linux"),
		OSState:          "Generalized",
		HyperVGeneration: cmp.Or(m.Generation, gallery.GenerationV2),
		Architecture:     cmp.Or(m.Architecture, "x64"),
	}
}

// CheckDescriptor warns if a machine differs from the request's definition, as it is stored or would be created.
func (p Publisher) CheckDescriptor(ctx context.Context, r Request, m Machine) {
	if m == (Machine{}) || p.Warn == nil {
		return
	}
	d, err := p.Client.Image(ctx, r.Version.Gallery, r.Version.Image)
	if errors.Is(err, gallery.ErrNotFound) {
		d = r.definition()
	} else if err != nil {
		return
	}
	var declared, defined []string
	for _, pair := range [][2]string{{m.OSType, d.OSType}, {m.Generation, d.HyperVGeneration}, {m.Architecture, d.Architecture}} {
		if pair[0] != "" && pair[1] != "" && pair[0] != pair[1] {
			declared = append(declared, pair[0])
			defined = append(defined, pair[1])
		}
	}
	if len(declared) > 0 {
		firmware := strings.NewReplacer(gallery.GenerationV1, "V1 (BIOS)", gallery.GenerationV2, "V2 (UEFI)")
		p.warnf("the OVA's descriptor declares %s, but the definition %s/%s is %s, which cannot change; "+
			"use %s with an image that does not exist yet",
			firmware.Replace(strings.Join(declared, ", ")), d.Gallery, d.Name,
			firmware.Replace(strings.Join(defined, ", ")), remedy.FromDescriptor)
	}
}

const (
	maxOVAHead        = 5 << 20 // the descriptor is an OVA's first file, and has at most 4 MiB
	descriptorTimeout = 10 * time.Second
)

// FetchDescriptor downloads the start of an OVA, and returns its descriptor. Errors omit the URL, which may be secret.
func FetchDescriptor(ctx context.Context, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, descriptorTimeout)
	defer cancel()
	body, err := download(ctx, url)
	if err != nil {
		return nil, err
	}
	defer body.Close()

	for archive := tar.NewReader(io.LimitReader(body, maxOVAHead)); ; {
		file, err := archive.Next()
		if err != nil {
			return nil, fmt.Errorf("not an uncompressed OVA that starts with its descriptor (%w)", err)
		}
		if name := path.Base(file.Name); strings.EqualFold(path.Ext(name), ".ovf") && !strings.HasPrefix(name, ".") {
			return io.ReadAll(io.LimitReader(archive, maxOVAHead)) // a sparse tar entry can be larger than the archive
		}
	}
}
