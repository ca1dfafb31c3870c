//go:build full

package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/node/data/keyring"
	"loggia/transfer/pull"
	"loggia/transfer/repository"
)

func init() {
	register(operation{"check the catalogs", 4, func(s *sim) { s.awaitCalm(); s.checkCatalogs() }})
}

const cataloged property = "a store describes its versions"

// errNotYet marks a version that a catalog lacks. Its replication may still be running.
var errNotYet = errors.New("the catalog lacks it")

// checkCatalogs compares what loggia rescue finds in each region's stores with the model.
func (s *sim) checkCatalogs() {
	for _, region := range s.regionNames() {
		options := s.rescueOptions(region)
		if len(options.Stores) == 0 {
			continue
		}
		err := s.within(detectionLimit, func() error { return s.compareCatalogs(region, options) })
		if errors.Is(err, errNotYet) {
			err = s.within(30*time.Minute, func() error { return s.compareCatalogs(region, options) })
		}
		if err != nil {
			s.violate(cataloged, "region %s: %v", region, err)
		}
	}
}

// rescueOptions names the stores that a region has in the cluster, and its key file.
func (s *sim) rescueOptions(region string) rescue.Options {
	var registered []v1.StoreStatus
	s.eventually(agreed, s.operator, s.nodeIn(), "list the stores", func(ctx context.Context, c *session) error {
		list, err := c.Stores(ctx, region)
		registered = list.Value
		return err
	})
	keys, err := keyring.NewOffline(s.nodeIn(region).conf.Encryption, "")
	s.require(err)
	o := rescue.Options{Keys: []rescue.KeyProvider{keys}, TempDir: s.dir}
	for _, store := range []blobstore.Store{s.regions[region].store, s.regions[region].second} {
		if store == nil {
			continue
		}
		identity, _ := repository.ReadIdentity(s.t.Context(), store) // an emptied store has none
		if slices.ContainsFunc(registered, func(r v1.StoreStatus) bool { return r.ID == identity.Store }) {
			o.Stores = append(o.Stores, rescue.Store{Name: identity.Store, Objects: store})
		}
	}
	return o
}

func (s *sim) compareCatalogs(region string, o rescue.Options) error {
	r, err := rescue.Open(s.t.Context(), o)
	if err != nil {
		return err
	}
	defer r.Close()
	if len(r.Damaged)+len(r.Locked) > 0 {
		return fmt.Errorf("damaged: %v; locked: %v", r.Damaged, r.Locked)
	}
	found := map[string]*rescue.Version{}
	for _, entry := range r.Versions {
		found[string(entry.Subscription)+":"+entry.Name] = entry
	}
	var lacking error
	var sample *version
	for _, v := range all[version](s) {
		name := v.catalogName()
		entry := found[name]
		delete(found, name)
		expected := !v.lost && slices.Contains(v.regions, region)
		switch {
		case entry == nil && expected:
			lacking = fmt.Errorf("%s: %w", v, errNotYet)
		case entry == nil:
		case r.Predates(entry) && !expected && v.live() && !v.isRevoked(): // it may record what a restore has undone
		case (entry.Revocation != nil) != v.isRevoked(), entry.Deleted.IsZero() != v.live(), entry.Encrypted() != v.encrypted:
			return fmt.Errorf("%s is %s in the catalog, but revoked %v and deleted %v in the model", v, entry.State(), v.isRevoked(), v.deleted)
		case expected:
			sample = &v
		}
	}
	for _, g := range all[galleryState](s) {
		for _, entry := range found {
			modeled := slices.ContainsFunc(definitions, func(image string) bool { return entry.Parent() == g.name+"/"+image })
			if modeled && string(entry.Subscription) == g.owner.subscription && !r.Predates(entry) {
				return fmt.Errorf("%s was deleted, but has an entry", entry.Name)
			}
		}
	}
	if lacking != nil || sample == nil {
		return lacking
	}
	return s.rescuePull(r, *sample)
}

func (v version) catalogName() string {
	return v.owner.subscription + ":" + v.gallery + "/" + v.image + "/" + v.name
}

// rescuePull reads a version from the stores alone.
func (s *sim) rescuePull(r *rescue.Rescue, v version) error {
	i := slices.IndexFunc(r.Versions, func(e *rescue.Version) bool { return string(e.Subscription)+":"+e.Name == v.catalogName() })
	described := r.Versions[i].Disks[0]
	disk, err := r.OpenDisk(s.t.Context(), described)
	var got bytes.Buffer
	if err == nil {
		_, err = pull.Stream(s.t.Context(), disk, &got, pull.Options{Root: described.Root, TempDir: s.dir})
	}
	if err != nil {
		return fmt.Errorf("%s: %w, or its repair is due: %w", v, errNotYet, err)
	}
	if !bytes.Equal(got.Bytes(), v.data) {
		s.violate(identical, "loggia rescue gets other bytes of %s", v)
	}
	return nil
}
