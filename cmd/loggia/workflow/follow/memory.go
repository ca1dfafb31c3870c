package follow

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/textinput"
)

// maxRevocations is the number of revocations that a host remembers for one image. The oldest is dropped first.
const maxRevocations = 100

// Name selects a version.
type Name struct {
	Gallery, Image string
	Version        string // a number, latest or a channel
	Region         string // in which latest or the channel is resolved; empty: the node's
}

// release identifies a version together with its content.
type release struct {
	Version   string    `json:"version"`
	Roots     string    `json:"roots"` // of all disks
	Published time.Time `json:"published,omitzero"`
}

func releaseOf(v v1.Version) release {
	var roots []string
	for _, d := range v.Disks {
		roots = append(roots, d.Root)
	}
	return release{Version: v.Name, Roots: strings.Join(roots, " "), Published: v.Published}
}

func (r release) same(other release) bool {
	return r.Version == other.Version && r.Roots == other.Roots
}

// revocation is a release that the host saw revoked.
type revocation struct {
	release
	Seen v1.Position `json:"seen"`
}

// memory is what a host knows about one image.
//
// The position keeps it from nodes that have missed a revocation. The revocations cover what a position cannot: a
// restored cluster, whose state is newer but may lack them, and nodes of releases that report no position.
type memory struct {
	Position v1.Position  `json:"position,omitzero"`
	Offered  release      `json:"offered,omitzero"` // result of the last lookup
	Revoked  []revocation `json:"revoked,omitempty"`
}

// resolve looks up a version, and fails with gallery.ErrRevoked if the cluster offers one that was seen revoked. path
// names the memory's file in that error.
func (m *memory) resolve(ctx context.Context, cl *client.Client, name Name, path string) (v1.Version, error) {
	cl.Require(m.Position)
	defer func() { m.Position = cl.Position() }()
	v, err := cl.Version(ctx, name.Gallery, name.Image, name.Version, name.Region)
	if err != nil && !errors.Is(err, gallery.ErrNotFound) && !errors.Is(err, gallery.ErrRevoked) {
		return v, err
	}
	if m.Offered.Version != "" && m.Offered.Version != v.Name {
		if err := m.checkOffered(ctx, cl, name); err != nil {
			return v, err
		}
	}
	if err != nil {
		return v, err
	}
	offered := releaseOf(v)
	if v.Revocation != nil {
		m.noteRevoked(offered, cl.Position())
		return v, nil
	}
	if i := slices.IndexFunc(m.Revoked, func(r revocation) bool { return r.same(offered) }); i >= 0 {
		undone, err := m.Revoked[i].undone(ctx, cl, name, v)
		if err != nil {
			return v, fmt.Errorf("version %s was revoked, and an undo is not confirmed: %w", v.Name, err)
		}
		if full := name.Gallery + "/" + name.Image + "/" + v.Name; !undone {
			return v, &gallery.Error{Kind: gallery.ErrRevoked, Resource: full, Message: fmt.Sprintf(
				"this host saw the version revoked, and the cluster offers it again without an undo, as after a restore; "+
					"revoke it again, or allow it with loggia version revoke %s --undo (the host's record is in %s)", full, path)}
		}
		m.Revoked = slices.Delete(m.Revoked, i, i+1)
	}
	m.Offered = offered
	return v, nil
}

// checkOffered finds out whether the cluster stopped offering the previous version because it was revoked.
func (m *memory) checkOffered(ctx context.Context, cl *client.Client, name Name) error {
	v, err := cl.Version(ctx, name.Gallery, name.Image, m.Offered.Version, "")
	switch {
	case err == nil && v.Revocation != nil:
		m.noteRevoked(releaseOf(v), cl.Position())
	case errors.Is(err, gallery.ErrRevoked): // the consumers of a shared gallery get no details
		m.noteRevoked(m.Offered, cl.Position())
	case errors.Is(err, gallery.ErrNotFound), errors.Is(err, gallery.ErrForbidden):
	default:
		return err
	}
	return nil
}

func (m *memory) noteRevoked(r release, seen v1.Position) {
	m.Revoked = slices.DeleteFunc(m.Revoked, func(old revocation) bool { return old.same(r) })
	m.Revoked = append(m.Revoked[max(0, len(m.Revoked)+1-maxRevocations):], revocation{r, seen})
	if m.Offered.Version == r.Version {
		m.Offered = release{}
	}
}

// undone reports whether v, which the cluster offers, is readable because somebody undid the revocation.
func (r revocation) undone(ctx context.Context, cl *client.Client, name Name, v v1.Version) (bool, error) {
	now := cl.Position()
	if v.RevocationUndone > r.Seen.Index || v.RevocationUndone > 0 && now.Cluster != r.Seen.Cluster {
		return true, nil
	}
	// Below cluster version 12 an undo leaves no record. It is the only explanation if the history is unbroken and the
	// current state has the same version without a revocation.
	unbroken := func(p v1.Position) bool {
		return r.Seen == v1.Position{} || p.Cluster == r.Seen.Cluster && p.Generation == r.Seen.Generation
	}
	if !unbroken(now) {
		return false, nil
	}
	current, err := cl.CurrentVersion(ctx, name.Gallery, name.Image, v.Name)
	if err != nil {
		return false, err
	}
	now = cl.Position()
	return current.Revocation == nil && current.Published.Equal(r.Published) && unbroken(now) && now.Includes(r.Seen), nil
}

// Resolve looks up a version for a command that runs once, with what earlier runs have learned. The memory is a file in
// dir for each image and client.Target. It is dropped when the addresses lead to another cluster. If dir is empty or
// not writable, nothing is remembered.
//
// Like client.Version, Resolve may return a revoked version that was asked for by its number.
func Resolve(ctx context.Context, cl *client.Client, name Name, dir string) (v1.Version, error) {
	if dir == "" {
		return cl.Version(ctx, name.Gallery, name.Image, name.Version, name.Region)
	}
	key := sha256.Sum256([]byte(strings.ToLower(cl.Target() + " " + name.Gallery + "/" + name.Image)))
	path := filepath.Join(dir, fmt.Sprintf("%x.json", key[:16]))
	var m memory
	saved := load(path, &m)
	before := m.Position
	v, err := m.resolve(ctx, cl, name, path)
	if before.Cluster != "" && before.Cluster != m.Position.Cluster {
		m = memory{}
		v, err = m.resolve(ctx, cl, name, path)
	}
	if (saved != "" || err == nil) && os.MkdirAll(dir, 0o700) == nil {
		_, _ = store(path, m, saved)
	}
	return v, err
}

// load decodes a state file and returns its text. A missing or corrupt file is an empty state.
func load(path string, state any) string {
	text, _ := textinput.ReadFile(path)
	_ = json.Unmarshal(text, state)
	return string(text)
}

// store writes a state file unless it has the text saved, and returns the text that it has afterwards.
func store(path string, state any, saved string) (string, error) {
	text, err := json.Marshal(state)
	if err == nil && string(text) != saved {
		err = atomicfile.Write(path, text, 0o600)
	}
	if err != nil {
		return saved, err
	}
	return string(text), nil
}
