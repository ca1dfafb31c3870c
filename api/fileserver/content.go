package fileserver

import (
	"cmp"
	"crypto"
	"fmt"
	"net/http"
	"regexp"
	"strconv"

	"loggia/api/chunks"
	"loggia/gallery"
)

var fileName = regexp.MustCompile(`^([\w.-]+\.(raw|qcow2|vhd))(\.sha256)?$`)

// ParseDisk converts "os" or a number to a LUN.
func ParseDisk(name string) (int, error) {
	if name == "os" {
		return gallery.LUNOS, nil
	}
	lun, err := strconv.Atoi(name)
	if err != nil || lun < 0 || lun > gallery.MaxLUN {
		return 0, &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Field:   "disk",
			Message: fmt.Sprintf("%.40q must be os or a LUN from 0 to %d", name, gallery.MaxLUN),
		}
	}
	return lun, nil
}

func (h *Handler) content(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	parts := fileName.FindStringSubmatch(r.PathValue("file"))
	if parts == nil || len(parts[0]) > 255 {
		return &gallery.Error{
			Kind:  gallery.ErrInvalid,
			Field: "file",
			Message: fmt.Sprintf(
				"%.80q must be a name such as disk.raw, disk.qcow2 or disk.vhd, optionally followed by .sha256", r.PathValue("file")),
		}
	}
	name := parts[1]
	format := parts[2]
	wantsChecksum := parts[3] != ""
	lun, err := ParseDisk(r.PathValue("lun"))
	if err != nil {
		return err
	}

	disk := chunks.Version{
		Gallery: r.PathValue("g"),
		Image:   r.PathValue("i"),
		Number:  r.PathValue("v"),
		LUN:     lun,
		Hints:   chunks.HintsOf(r),
	}
	source, err := h.o.Disks.Resolve(ctx, disk, format)
	if err != nil {
		return err
	}

	exists := source.Check
	source.Check = func() error { return cmp.Or(h.stillAllowed(ctx), exists()) }
	d, err := h.o.Server.Open(w, r, source)
	if err != nil {
		return err
	}
	defer d.Close()
	d.Name = name

	if !wantsChecksum {
		return d.Send()
	}
	sum, err := d.Checksum(crypto.SHA256)
	if err == nil {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprintf(w, "%x  %s\n", sum, name)
	}
	return err
}
