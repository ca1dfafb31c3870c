package publish

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/internal/atomicfile"
	"loggia/internal/checksum"
	"loggia/internal/digest"
	"loggia/internal/userdir"
)

// This file remembers how a file has compared with a version, so that it is downloaded only once.

const (
	verdictSame      = "same"
	verdictDifferent = "different"
)

// recordComparison records a match in the version, for all machines, and returns the version. What the cluster does not
// take, for example because of a lock or a role, is recorded in this user's cache.
func (o fromURL) recordComparison(ctx context.Context, have v1.Version, same bool) v1.Version {
	file := o.importedFile()
	if file.Checksum == "" && (o.stat.Validator == "" || statURL(ctx, o.source.URI) != o.stat) {
		return have
	}
	if same && file.Checksum != "" && have.ImportedFile.Checksum == "" {
		patch, unchanged := v1.VersionPatch{ImportedFile: &file}, client.Precondition{IfMatch: have.ETag}
		if v, err := o.Client.PatchVersion(ctx, have.Gallery, have.Image, have.Name, patch, unchanged); err == nil {
			return v
		}
	}
	verdict := verdictDifferent
	if same {
		verdict = verdictSame
	}
	if err := o.saveVerdict(have, verdict); err != nil {
		o.warnf("the next repeat downloads the source again: %v; set XDG_CACHE_HOME to a writable directory", err)
	}
	return have
}

// recallComparison is compareChecksums for what this user's cache knows.
func (o fromURL) recallComparison(have v1.Version) (same bool, _ error) {
	var verdict []byte
	if path, err := o.verdictPath(have); err == nil {
		verdict, _ = os.ReadFile(path) // without it, the source is downloaded
	}
	if string(verdict) == verdictDifferent {
		return false, otherContent(have)
	}
	return string(verdict) == verdictSame, nil
}

func (o fromURL) importedFile() v1.ImportedFile {
	return v1.ImportedFile{Checksum: checksum.WithAlgorithm(o.source.Checksum), Member: o.source.Member, AsIs: o.source.AsIs}
}

func (o fromURL) saveVerdict(have v1.Version, verdict string) error {
	path, err := o.verdictPath(have)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(path, []byte(verdict), 0o600)
}

// verdictPath changes with either content. Without a checksum, it relies on the server to report a change, as a mirror does.
func (o fromURL) verdictPath(have v1.Version) (string, error) {
	file := o.importedFile()
	key := fmt.Appendf(nil, "%s %q %t", strings.ToLower(file.Checksum), file.Member, file.AsIs)
	if file.Checksum == "" {
		key = fmt.Appendf(key, " %q %d %s", o.source.URI, o.stat.Size, o.stat.Validator)
	}
	for _, d := range have.Disks {
		key = fmt.Appendf(key, " %d=%s", d.LUN, d.Root)
	}
	dir, err := userdir.Cache()
	return filepath.Join(dir, "imports", digest.Of(key).String()), err
}
