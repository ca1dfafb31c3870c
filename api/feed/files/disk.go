package files

import (
	"crypto"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"loggia/api/feed"
	"loggia/api/fileserver"
	"loggia/gallery"
)

// undatedDirectory holds the files of an image without Last-Modified. An alias can move to a version that is older than
// the client's copy, and both net/http and clients would take that copy for current. So an alias redirects here if the
// client may compare dates.
const undatedDirectory = "undated/"

// file is the name of a disk or of its checksum.
type file struct {
	image     string // as the client spelled it
	lun       int
	selector  string
	extension string // qcow2, raw or iso
	checksum  string // "", ".sha256" or ".sha512"
	undated   bool
}

// fileSuffix matches what follows the image's name in a file name.
var fileSuffix = regexp.MustCompile(`^(?:\.lun(0|[1-9][0-9]?))?-([\w.-]+)\.(qcow2|raw|iso)(\.sha256|\.sha512)?$`)

func parseFile(image, path string) (file, error) {
	name, undated := strings.CutPrefix(path, undatedDirectory)
	var parts []string
	if len(name) > len(image) && strings.EqualFold(name[:len(image)], image) {
		parts = fileSuffix.FindStringSubmatch(name[len(image):])
	}
	if parts == nil {
		return file{}, notFound("no file %.200q; use %s-VERSION.qcow2 or .raw, SHA256SUMS or SHA512SUMS", path, image)
	}
	f := file{
		image:     name[:len(image)],
		lun:       gallery.LUNOS,
		selector:  parts[2],
		extension: parts[3],
		checksum:  parts[4],
		undated:   undated,
	}
	if parts[1] != "" {
		f.lun, _ = strconv.Atoi(parts[1]) // matched as digits
	}
	return f, nil
}

// diskName puts the LUN before the version, so that a pattern such as IMAGE-*.qcow2 matches only OS disks.
func (f file) diskName() string {
	if f.lun == gallery.LUNOS {
		return fmt.Sprintf("%s-%s.%s", f.image, f.selector, f.extension)
	}
	return fmt.Sprintf("%s.lun%d-%s.%s", f.image, f.lun, f.selector, f.extension)
}

func qcow2Name(image feed.Image, lun int, selector string) string {
	return file{image: string(image.Definition.Ref.Image), lun: lun, selector: selector, extension: "qcow2"}.diskName()
}

func notFound(format string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrNotFound, Message: fmt.Sprintf(format, args...)}
}

func serveFile(w http.ResponseWriter, r *http.Request, server *fileserver.Server, f feed.Feed, image feed.Image, file file) error {
	version, err := f.Resolve(image, file.selector)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(version.Digests.Files, func(disk gallery.FileDigests) bool { return disk.LUN == file.lun })
	format := fileserver.Raw
	if file.extension == "qcow2" {
		format = fileserver.QCOW2
	}
	switch {
	case at < 0:
		return notFound("version %s has no disk at LUN %d", version.Number(), file.lun)
	case file.checksum != "" && format == fileserver.QCOW2:
		return sendLines(w, r, []string{checksumLine(version.Digests.Files[at], file.checksum == ".sha512", file.diskName())})
	case file.checksum == "" && file.selector != version.Number():
		redirect(w, r, file, version)
		return nil
	}

	d, err := feed.OpenDisk(w, r, server, f, version, file.lun, format)
	if err != nil {
		return err
	}
	defer d.Close()
	if file.extension == "iso" {
		if err := checkISO(d.File); err != nil {
			return err
		}
	}
	if file.checksum != "" {
		sum, err := d.Checksum(map[string]crypto.Hash{".sha256": crypto.SHA256, ".sha512": crypto.SHA512}[file.checksum])
		if err != nil {
			return err
		}
		return sendLines(w, r, []string{fmt.Sprintf("%x  %s", sum, file.diskName())})
	}
	if file.undated {
		d.Modified = time.Time{}
	}
	file.image = string(image.Definition.Ref.Image)
	d.Name = file.diskName()
	return d.Send()
}

// redirect sends an alias to its version. The location is relative, so that it keeps the host and a secret in the path.
func redirect(w http.ResponseWriter, r *http.Request, alias file, version feed.Version) {
	alias.selector = version.Number()
	location := alias.diskName()
	comparesDates := r.Method == http.MethodHead || r.Header.Get("If-Modified-Since") != "" || r.Header.Get("If-Range") != ""
	if comparesDates && !alias.undated {
		location = undatedDirectory + location
	}
	w.Header().Set("Location", location)
	w.WriteHeader(http.StatusFound)
}

// checkISO requires the first volume descriptor of an ISO 9660 or UDF file system.
func checkISO(disk fileserver.File) error {
	const identifierOffset = 32<<10 + 1
	identifier := make([]byte, 5)
	if _, err := disk.ReadAt(identifier, identifierOffset); err != nil && err != io.EOF {
		return err
	}
	if id := string(identifier); id != "CD001" && id != "BEA01" {
		return notFound("the disk is not an ISO image; use .qcow2 or .raw")
	}
	return nil
}
