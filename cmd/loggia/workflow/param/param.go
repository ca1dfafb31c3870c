// Package param parses the names, variables and files that commands and the Go package take.
package param

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/remedy"
	"loggia/internal/textinput"
)

// Getenv returns an environment variable without surrounding whitespace.
func Getenv(name, otherwise string) string {
	if v, ok := os.LookupEnv(name); ok {
		return textinput.Trim(v)
	}
	return otherwise
}

// SplitName splits gallery/image/version into exactly n parts.
func SplitName(arg string, n int) ([]string, error) {
	form := strings.Join([]string{"GALLERY", "IMAGE", "VERSION"}[:n], "/")
	p := strings.Split(arg, "/")
	if len(p) != n {
		return nil, clierr.Usagef("%q: must be %s", arg, form)
	}
	for _, s := range p {
		if s == "" {
			return nil, clierr.Usagef("%q: must be %s with no empty part", arg, form)
		}
	}
	return p, nil
}

// ParseRegions parses the values of --regions, such as a,b=2,c=1=Premium_LRS.
func ParseRegions(list []string) ([]v1.TargetRegion, error) {
	var out []v1.TargetRegion
	for _, item := range list {
		p := strings.Split(item, "=")
		t := v1.TargetRegion{Name: p[0]}
		if len(p) > 3 || p[0] == "" {
			return nil, clierr.Usagef("%s: %q: must be REGION[=COUNT[=CLASS]]", remedy.Regions, item)
		}
		if len(p) > 1 {
			n, err := strconv.Atoi(p[1])
			if err != nil || n < 1 || n > 100 {
				return nil, clierr.Usagef("%s: %q: must be REGION[=COUNT[=CLASS]], with a replica count of 1 to 100",
					remedy.Regions, item)
			}
			t.ReplicaCount = n
		}
		if len(p) > 2 {
			t.StorageClass = string(textinput.Choice(p[2], gallery.StandardLRS, gallery.StandardZRS, gallery.PremiumLRS))
		}
		out = append(out, t)
	}
	return out, nil
}

// InvalidVersion reports whether name is anything but a version number, such as latest or a channel.
func InvalidVersion(name string) bool {
	_, err := gallery.ParseVersion(name)
	return err != nil
}

// ParseFile reads the text file that a flag names. Every failure is a usage error.
func ParseFile[T any, Flag ~string](flag Flag, path string, parse func([]byte) (T, error)) (value T, err error) {
	text, err := textinput.ReadFile(path)
	if errors.Is(err, textinput.ErrSecretAsPath) {
		return value, clierr.Usagef("%s: %w", flag, err)
	}
	if err == nil {
		value, err = parse(text)
	}
	if err != nil {
		return value, clierr.Usagef("%s %.200q: %w", flag, path, err)
	}
	return value, nil
}

// ReadFile reads a text file of at most limit bytes.
func ReadFile(path string, limit int64) ([]byte, error) {
	if textinput.LooksLikeSecret(path) {
		return nil, textinput.ErrSecretAsPath
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = clierr.Usagef("%s: larger than %d bytes", path, limit)
	}
	return textinput.Normalize(b), err
}

// DiskName returns the value of --disk for a LUN: "os" or the number.
func DiskName(n int) string {
	if n < 0 {
		return "os"
	}
	return fmt.Sprint(n)
}

// FindDisk returns the disk to which DiskName gives that name.
func FindDisk(v v1.Version, name string) (v1.Disk, error) {
	for _, d := range v.Disks {
		if DiskName(d.LUN) == name {
			return d, nil
		}
	}
	return v1.Disk{}, &gallery.Error{
		Kind:     gallery.ErrNotFound,
		Resource: v.Gallery + "/" + v.Image + "/" + v.Name,
		Message:  "has no disk " + name,
	}
}
