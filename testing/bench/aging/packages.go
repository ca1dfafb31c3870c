package main

import (
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/mail"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"loggia/internal/digest"
)

// changelogYear has the pace of a release that is being developed, in the changelogs of Debian 12.
const changelogYear = 2022

// debianPackage is what one source package has installed on this machine.
type debianPackage struct {
	files   []string
	bytes   int64
	uploads map[int]bool // days of changelogYear
}

// choosePackages fills size bytes with installed packages, in an order that is arbitrary but fixed. It also returns small
// ones that did not fit.
func choosePackages(ctx context.Context, size int64) (chosen, extra []*debianPackage, _ error) {
	listing, err := exec.CommandContext(ctx, "dpkg-query", "--show", "--showformat", "${source:Package} ${binary:Package}\n").Output()
	if err != nil {
		return nil, nil, fmt.Errorf("list the installed Debian packages: %w", err)
	}
	binaries := map[digest.Digest][]string{}
	for line := range strings.Lines(string(listing)) {
		source, binary, _ := strings.Cut(strings.TrimSpace(line), " ")
		id := digest.Of([]byte(source))
		binaries[id] = append(binaries[id], binary)
	}

	left := size
	for _, id := range slices.SortedFunc(maps.Keys(binaries), digest.Digest.Compare) {
		p, err := readPackage(binaries[id])
		switch {
		case err != nil:
			return nil, nil, err
		case p.uploads == nil || p.bytes > size/8:
		case p.bytes <= left:
			chosen = append(chosen, p)
			left -= p.bytes
		case p.isSmall(size):
			extra = append(extra, p)
		}
		if len(extra) > 365/swapDays && left < size/100 {
			break
		}
	}
	if left > size/10 {
		return nil, nil, fmt.Errorf("the installed packages with changelogs have only %d MiB; lower -mib", (size-left)>>20)
	}
	return chosen, extra, nil
}

func (p *debianPackage) isSmall(imageSize int64) bool { return p.bytes < imageSize/128 }

func readPackage(binaries []string) (*debianPackage, error) {
	p := &debianPackage{}
	for _, binary := range binaries {
		list, err := os.ReadFile("/var/lib/dpkg/info/" + binary + ".list")
		if err != nil {
			return nil, err
		}
		for path := range strings.SplitSeq(string(list), "\n") {
			info, err := os.Lstat(path)
			isState := strings.HasPrefix(path, "/etc") || strings.HasPrefix(path, "/var")
			if err != nil || isState || !info.Mode().IsRegular() || info.Mode()&0o004 == 0 {
				continue
			}
			p.files = append(p.files, path)
			p.bytes += info.Size() + blockSize/2
			if isChangelog(path) && p.uploads == nil {
				if p.uploads, err = uploadDays(path); err != nil {
					return nil, fmt.Errorf("%s: %w", path, err)
				}
			}
		}
	}
	return p, nil
}

func isChangelog(path string) bool { return filepath.Base(path) == "changelog.Debian.gz" }

// uploadDays returns the days of changelogYear on which a package was uploaded, except to experimental.
func uploadDays(changelog string) (_ map[int]bool, err error) {
	f, err := os.Open(changelog)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	text, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	days := map[int]bool{}
	experimental := false
	lines := bufio.NewScanner(text)
	for lines.Scan() {
		line := lines.Text()
		if line != "" && line[0] != ' ' {
			experimental = strings.Contains(line, ") experimental;")
		}
		_, date, _ := strings.Cut(line, ">  ")
		if !strings.HasPrefix(line, " -- ") || experimental {
			continue
		}
		if at, err := mail.ParseDate(date); err == nil && at.Year() == changelogYear {
			days[at.YearDay()%365] = true
		}
	}
	return days, lines.Err()
}
