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
	Offer          *Offer // if set, it replaces the requests that it has the results of
}

// Offer is what one response to an agent's poll says about a name. Its state must be as new as the client's Position.
type Offer struct {
	v1.Offer
	Checked, Revoked []v1.RevokedVersion // the held versions that the poll has listed, and the revoked ones among them
}

func (n Name) version(ctx context.Context, cl *client.Client) (v1.Version, error) {
	switch {
	case n.Offer == nil:
		return cl.Version(ctx, n.Gallery, n.Image, n.Version, n.Region)
	case n.Offer.Error != nil:
		return v1.Version{}, v1.ToGallery(*n.Offer.Error)
	}
	return n.Offer.Version, nil
}

// Release identifies a version together with its content.
type Release struct {
	Version   string    `json:"version"`
	Roots     string    `json:"roots"` // of all disks
	Published time.Time `json:"published,omitzero"`
}

// ReleaseOf returns the identity of a version.
func ReleaseOf(v v1.Version) Release {
	var roots []string
	for _, d := range v.Disks {
		roots = append(roots, d.Root)
	}
	return Release{Version: v.Name, Roots: strings.Join(roots, " "), Published: v.Published}
}

// Same reports whether two releases have the same number and content.
func (r Release) Same(other Release) bool {
	return r.Version == other.Version && r.Roots == other.Roots
}

// revocation is a release that the host saw revoked.
type revocation struct {
	Release
	Seen v1.Position `json:"seen"`
}

// Memory is what a host knows about one image.
//
// The position keeps it from nodes that have missed a revocation. The revocations cover what a position cannot: a
// restored cluster, whose state is newer but may lack them, and nodes of releases that report no position.
type Memory struct {
	Position v1.Position  `json:"position,omitzero"`
	Offered  Release      `json:"offered,omitzero"` // result of the last lookup
	Revoked  []revocation `json:"revoked,omitempty"`
}

// Lookup returns the version to install, which is not revoked (R2) and has passed accept (R8). It moves the client to
// its next address if a node does not respond in time. path names the memory's file in errors.
func (m *Memory) Lookup(ctx context.Context, cl *client.Client, name Name, path string,
	accept func(context.Context, v1.Version) error) (v v1.Version, err error) {
	err = WithTimeout(ctx, cl, func(ctx context.Context) error {
		if v, err = m.resolve(ctx, cl, name, path); err != nil {
			return err
		}
		if r := v.Revocation; r != nil {
			return &gallery.Error{Kind: gallery.ErrRevoked, Message: fmt.Sprintf("version %s was revoked: %s", v.Name, r.Reason)}
		}
		return accept(ctx, v)
	})
	return v, err
}

// resolve looks up a version, and fails with gallery.ErrRevoked if the cluster offers one that was seen revoked. path
// names the memory's file in that error.
func (m *Memory) resolve(ctx context.Context, cl *client.Client, name Name, path string) (v1.Version, error) {
	cl.Require(m.Position)
	defer func() { m.Position = cl.Position() }()

	v, err := name.version(ctx, cl)
	if err != nil && !errors.Is(err, gallery.ErrNotFound) && !errors.Is(err, gallery.ErrRevoked) {
		return v, err
	}
	if m.Offered.Version != "" && m.Offered.Version != v.Name {
		if _, err := m.Recheck(ctx, cl, name, m.Offered); err != nil {
			return v, err
		}
	}
	if err != nil {
		return v, err
	}

	offered := ReleaseOf(v)
	if v.Revocation != nil {
		m.NoteRevoked(offered, cl.Position())
		return v, nil
	}

	if i := slices.IndexFunc(m.Revoked, func(r revocation) bool { return r.Same(offered) }); i >= 0 {
		undone, err := m.Revoked[i].undone(ctx, cl, name, v)
		if err != nil {
			return v, fmt.Errorf("version %s was revoked, and an undo is not confirmed: %w", v.Name, err)
		}
		if full := name.Gallery + "/" + name.Image + "/" + v.Name; !undone {
			return v, &gallery.Error{
				Kind:     gallery.ErrRevoked,
				Resource: full,
				Message: fmt.Sprintf(
					"this host saw the version revoked, and the cluster offers it again without an undo, as after a restore; "+
						"revoke it again, or allow it with loggia version revoke %s --undo (the host's record is in %s)", full, path),
			}
		}
		m.Revoked = slices.Delete(m.Revoked, i, i+1)
	}

	m.Offered = offered
	return v, nil
}

// Recheck finds out whether a release that the cluster offered earlier has been revoked. See IsRevoked for the result.
// exists is true if the cluster still shows that release, or if the name's offer leaves no doubt about it.
func (m *Memory) Recheck(ctx context.Context, cl *client.Client, name Name, r Release) (exists bool, err error) {
	if o := name.Offer; o != nil {
		root, _, _ := strings.Cut(r.Roots, " ")
		if held := (v1.RevokedVersion{Follow: o.Follow, Version: r.Version, Root: root}); slices.Contains(o.Checked, held) {
			if slices.Contains(o.Revoked, held) {
				m.NoteRevoked(r, cl.Position())
			}
			return true, nil
		}
	}
	v, err := cl.Version(ctx, name.Gallery, name.Image, r.Version, "")
	switch {
	case err == nil && v.Revocation != nil:
		m.NoteRevoked(ReleaseOf(v), cl.Position())
	case errors.Is(err, gallery.ErrRevoked): // the consumers of a shared gallery get no details
		m.NoteRevoked(r, cl.Position())
	case errors.Is(err, gallery.ErrNotFound), errors.Is(err, gallery.ErrForbidden):
	case err != nil:
		return false, err
	}
	return err == nil && r.Same(ReleaseOf(v)), nil
}

// IsRevoked reports whether the host saw a release revoked, and has not been offered it after an undo.
func (m *Memory) IsRevoked(r Release) bool {
	return slices.ContainsFunc(m.Revoked, func(old revocation) bool { return old.Same(r) })
}

// NoteRevoked records a revocation that the host learned of at a position.
func (m *Memory) NoteRevoked(r Release, seen v1.Position) {
	m.Revoked = slices.DeleteFunc(m.Revoked, func(old revocation) bool { return old.Same(r) })
	m.Revoked = append(m.Revoked[max(0, len(m.Revoked)+1-maxRevocations):], revocation{r, seen})
	if m.Offered.Version == r.Version {
		m.Offered = Release{}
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
// dir for each image and client.Target. It is dropped when the addresses lead to another cluster. If dir is empty,
// nothing is remembered. If the file cannot be read or saved, the error goes to warn.
//
// Like client.Version, Resolve may return a revoked version that was asked for by its number.
func Resolve(ctx context.Context, cl *client.Client, name Name, dir string, warn func(error)) (v1.Version, error) {
	if dir == "" {
		return cl.Version(ctx, name.Gallery, name.Image, name.Version, name.Region)
	}
	key := sha256.Sum256([]byte(strings.ToLower(cl.Target() + " " + name.Gallery + "/" + name.Image)))
	path := filepath.Join(dir, fmt.Sprintf("%x.json", key[:16]))
	var m Memory
	saved := load(path, &m, warn)
	before := m.Position
	v, err := m.resolve(ctx, cl, name, path)
	if before.Cluster != "" && before.Cluster != m.Position.Cluster {
		m = Memory{}
		v, err = m.resolve(ctx, cl, name, path)
	}
	if saved == "" && err != nil {
		return v, err
	}
	unsaved := os.MkdirAll(dir, 0o700)
	if unsaved == nil {
		_, unsaved = store(path, m, saved)
	}
	if unsaved != nil {
		warn(unsaved)
	}
	return v, err
}

// ErrForgotten means that a state file exists but is unreadable. Refusing to continue would stop a host's updates for good.
var ErrForgotten = errors.New("continuing without the releases and revocations that earlier runs have seen")

// load decodes a state file and returns its text. A missing file is an empty state. warn may be nil.
func load(path string, state any, warn func(error)) string {
	text, err := textinput.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, state)
	}
	if _, absent := os.Stat(path); err != nil && absent == nil && warn != nil {
		warn(fmt.Errorf("cannot read %s: %w; %w", path, err, ErrForgotten))
	}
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
