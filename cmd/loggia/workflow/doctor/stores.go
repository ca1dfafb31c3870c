package doctor

import (
	"context"
	"fmt"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/internal/printable"
)

func (d *doctor) checkStores(ctx context.Context, cl *client.Client, status v1.Status) {
	d.fetch(ctx, "store", "all", func(ctx context.Context) error {
		stores, err := cl.Stores(ctx, "")
		for _, store := range stores.Value {
			d.checkStore(store)
		}
		return err
	})
	for _, region := range status.Regions {
		if len(region.Stores) == 0 {
			d.add(Warning, "store", region.Name, "the region has no store",
				"To keep images there, add one under stores in its nodes' configuration.")
		}
	}
}

func (d *doctor) checkStore(s v1.StoreStatus) {
	const spaceAdvice = "Add space or another store, or delete old versions."
	name, detail := s.Region+"/"+s.Name, strings.TrimSuffix(s.State+": "+s.Reason, ": ")
	if s.Total > 0 {
		detail += fmt.Sprintf(", %s of %s free", printable.Size(s.Free), printable.Size(s.Total))
	}
	switch {
	case s.State == "full":
		d.add(Failed, "store", name, detail, spaceAdvice+" If it denies writes, fix its permissions.")
	case s.State == "forbidden":
		d.add(Failed, "store", name, detail, "Fix its credentials or permissions, then reload the region's nodes.")
	case s.State != "ok":
		d.add(Failed, "store", name, detail, "Check that a node of the region runs and can reach "+s.Location+".")
	case s.Free < s.Total/10:
		d.add(Warning, "store", name, detail, spaceAdvice)
	default:
		d.add(OK, "store", name, detail, "")
	}
	if s.Damaged > 0 {
		d.add(Failed, "store", name, fmt.Sprintf("damaged replicas: %d", s.Damaged),
			"Run: loggia verify --region "+s.Region+" --repair")
	}
	if s.DrainError != "" {
		d.add(Warning, "store", name, "the drain is blocked: "+s.DrainError, "Add a store that can take its replicas.")
	}
	for _, warning := range s.Warnings {
		d.add(Warning, "store", name, warning, "Review the bucket's configuration.")
	}
}
