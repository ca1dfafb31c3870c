//go:build full

package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
)

const staysRevoked property = "revoked content never returns without an undo"

func init() {
	register(
		operation{"revoke a version", 4, with(func(s *sim, v version) { s.revoke(v) }, version.intact)},
		operation{"undo a revocation", 2, with((*sim).undoRevocation, version.live, version.isRevoked)},
		operation{"export, revoke and delete a version", 1, with((*sim).revokeExported, version.copyable)},
		operation{"revoke behind a partition, with a limit on staleness", 1, with((*sim).limitStaleness, version.intact)},
	)
}

func (v version) isRevoked() bool { return v.revoked != "" }

// revoke revokes a version until another operation undoes that, and checks every route to it.
func (s *sim) revoke(v version) bool {
	reason := s.name("defect ")
	var found v1.Version
	if !s.write(request{by: v.owner.user, what: "revoke " + v.String(), refused: s.writeLocks(v.id),
		do: func(ctx context.Context, c *session) (err error) {
			found, err = c.RevokeVersion(ctx, v.gallery, v.image, v.name, reason)
			return err
		}}) {
		return false
	}
	if len(found.LatestIn)+len(found.Channels) > 0 {
		s.violate(released, "%s is revoked, but latest in %v and on %v", v, found.LatestIn, found.Channels)
	}
	routes := s.routesTo(v)
	v.revoked = reason
	s.model[v.id] = v
	for _, r := range routes {
		s.eventually(staysRevoked, r.by, s.nodeIn(v.regions...), r.what+" while revoked", func(ctx context.Context, c *session) error {
			_, err := r.get(ctx, c)
			switch {
			case err == nil:
				s.violate(staysRevoked, "%s succeeded while %s is revoked", r.what, v)
			case strings.Contains(err.Error(), reason):
				return nil
			}
			return errors.Join(err, errors.New("the error lacks the reason"))
		})
	}
	s.checkChannelOf(v)
	return true
}

// routesTo returns the ways in which a readable version can be downloaded or copied.
func (s *sim) routesTo(v version) []reader {
	routes := []reader{s.ownPull(v)}
	if g := s.galleryOf(v); g.sharedAs != "" && v.image == "os" {
		routes = append(routes, s.pullOf(v, s.other(v.owner).user, g.sharedAs))
	}
	for _, u := range all(s, func(u downloadURL) bool { return u.of.id == v.id && u.valid(s) }) {
		routes = append(routes, reader{by: v.owner.user, what: "use a URL", get: fetch(u.URL)})
	}
	for _, f := range all(s, func(f feed) bool { return f.covers(v) && f.serves(v) }) {
		routes = append(routes, f.reader(s, v))
	}
	if v.copyable() {
		export := arm(http.MethodPut, s.newDisk(v.owner, "disks", v.regions[0], nil).id, disksAPI, exportOf(v))
		routes = append(routes, reader{by: v.owner.user, what: "export",
			get: func(ctx context.Context, c *session) ([]byte, error) { return nil, export(ctx, c) }})
	}
	return routes
}

func (s *sim) undoRevocation(v version) {
	if s.write(request{by: v.owner.user, what: "undo the revocation of " + v.String(), refused: s.writeLocks(v.id),
		do: func(ctx context.Context, c *session) error {
			_, err := c.UndoRevocation(ctx, v.gallery, v.image, v.name)
			return err
		}}) {
		v.revoked = ""
		s.model[v.id] = v
		v.check(s)
		s.checkChannelOf(v)
	}
}

// revokeExported checks that neither deleting nor purging a revoked version reopens the managed disk made from it.
func (s *sim) revokeExported(v version) {
	d := s.exportVersion(v)
	if !s.revoke(v) {
		return
	}
	s.deleteVersion(s.model[v.id].(version))
	s.model[d.id].check(s)
	if v, ok := s.model[v.id].(version); ok && v.deleted {
		s.purge(v)
		s.model[d.id].check(s)
	}
}

// exportState returns the disk's content, which is revoked if the exported version is or was when it was removed. It
// is unpredictable if another version has ever had the same bytes, because that one may keep the disk on offer.
func (d disk) exportState(s *sim) (c content, predictable bool) {
	if d.exportOf == "" {
		return d.content, true
	}
	twins := 0
	for _, v := range s.everyVersion() {
		if v.owner == d.owner && bytes.Equal(v.data, d.data) {
			twins++
			d.revoked += v.revoked
		}
	}
	return d.content, twins == 1 || d.revoked == ""
}

// removed is a version that no longer exists.
type removed struct{ was version }

func (removed) check(*sim) {} // checkNodesAgree lists the versions

func (s *sim) remove(v version) {
	delete(s.model, v.id)
	s.model["removed "+v.id] = removed{v}
}

func (s *sim) everyVersion() []version {
	versions := all[version](s)
	for _, r := range all[removed](s) {
		versions = append(versions, r.was)
	}
	return versions
}

const maxStale = time.Minute

// limitStaleness partitions a node that has had no reads for longer than the gallery's limit. The node must serve until
// the limit has passed since the partition, and must then refuse the version that was revoked meanwhile.
func (s *sim) limitStaleness(v version) {
	if len(s.nodes) == 1 || len(s.writeLocks(v.id)) > 0 {
		return
	}
	setLimit := func(limit time.Duration) {
		s.must(v.owner.user, fmt.Sprint("limit staleness to ", limit), func(ctx context.Context, c *session) error {
			_, err := c.PatchGallery(ctx, v.gallery, v1.GalleryPatch{MaxStale: new(limit.Seconds())}, client.Precondition{})
			return err
		})
	}
	s.awaitCalm()
	v.check(s)
	setLimit(maxStale)
	m := s.nodeIn(v.regions...)
	<-time.After(maxStale + 10*time.Second)
	heal := s.partition(m)
	<-time.After(maxStale / 4)
	if err := s.attempt(s.ownPull(v), v.content, m); err != nil {
		s.violate(documented, "%s refuses %s within its limit on staleness: %v", m.name, v, err)
	}
	v = s.revokeWithout(m, v)
	<-time.After(maxStale)
	if s.attempt(s.ownPull(v), v.content, m) == nil {
		s.violate(staysRevoked, "%s serves %s beyond its limit on staleness", m.name, v)
	}
	heal()
	setLimit(0)
}

// revokeWithout revokes a version while m is partitioned. The response must name m's region.
func (s *sim) revokeWithout(m *machine, v version) version {
	v.revoked = s.name("defect ")
	var found v1.Version
	s.eventually(documented, v.owner.user, s.beside(m, 0), "revoke "+v.String(), func(ctx context.Context, c *session) (err error) {
		found, err = c.RevokeVersion(ctx, v.gallery, v.image, v.name, v.revoked)
		return err
	})
	s.note("    revoked %s; unconfirmed: %v", v, found.UnconfirmedRegions)
	if !slices.Contains(found.UnconfirmedRegions, m.region) {
		s.violate(truthful, "the revocation of %s has not reached %s, but only %v are unconfirmed", v, m.name, found.UnconfirmedRegions)
	}
	s.model[v.id] = v
	return v
}
