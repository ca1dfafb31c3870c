package service_test

import (
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func TestCostOfPastPeriods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const month, onePerDisk = 730 * time.Hour, 1 << 30 / 4096 * gallery.PriceUnit
		c, start := memservice.New(t), time.Now()
		image := c.AddImage()
		c.Must(c.Usage.PutPrices(c.Operator, gallery.PriceTable{Egress: []gallery.EgressPrice{{Price: onePerDisk}}, Storage: []gallery.StoragePrice{
			{Class: "Standard_LRS", Price: onePerDisk}, {Class: "Standard_LRS", Region: "South", Price: 2 * onePerDisk}}}))
		c.Must(c.Galleries.UpdateGallery(c.Operator, image.Ref.GalleryRef, resource.Write{}, func(g *gallery.Gallery) error {
			g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true, Days: 60}
			return nil
		}))
		ref := gallery.VersionRef{ImageRef: image.Ref, Version: gallery.Version{Major: 1}}
		months := []struct {
			change func()
			want   [4]float64 // storage cost, egress cost, stored, sent
		}{
			{func() { putInRegions(c, image, 1, "north", "south") }, [4]float64{3, 1, 1300, 300}},
			{func() { putInRegions(c, image, 1, "north") }, [4]float64{1}},
			{func() { putInRegions(c, image, 1, "north", "south") }, [4]float64{3, 1, 300, 300}},
			{func() { c.Apply(&command.VersionDelete{Ref: ref}) }, [4]float64{3}},
			{func() { c.Apply(&command.VersionPurge{Ref: ref}) }, [4]float64{}},
			{func() { putInRegions(c, image, 1, "north") }, [4]float64{1, 0, 1000}},
		}
		for now, m := range months {
			m.change()
			finishInSouth(c)
			time.Sleep(month)
			for past := range time.Duration(now + 1) {
				cost, err := c.Usage.Cost(c.Operator, memservice.Subscription, v1.CostQuery{From: start.Add(past * month), To: start.Add((past + 1) * month)})
				if r := cost.Total; err != nil || [4]float64{r.StorageCost, r.EgressCost, float64(r.StoredBytes), float64(r.SentBytes)} != months[past].want {
					t.Errorf("month %d, seen after month %d: %+v, %v", past, now, r, err)
				}
			}
		}
		if cost, err := c.Usage.Cost(c.Operator, c.AddTenant("other"), v1.CostQuery{From: start}); err != nil || len(cost.Rows) > 0 {
			t.Errorf("another tenant sees %+v, %v", cost.Rows, err)
		}
		time.Sleep(gallery.UsageHistory)
		putInRegions(c, image, 1, "north", "south")
		putInRegions(c, image, 1, "north")
		if oldest := c.Machine.View().OldestUsageRecord(); time.Since(oldest.Until) > 0 {
			t.Errorf("an expired record remains: %+v", oldest)
		}
	})
}

func TestCostOfAllSubscriptionsStaysWithinTheCallersRoles(t *testing.T) {
	c := memservice.New(t)
	putInRegions(c, c.AddImage(), 1, "north")
	other := c.AddTenant("other")
	query := v1.CostQuery{All: true, To: time.Now().Add(time.Hour)}
	if cost, err := c.Usage.Cost(c.As("", "Reader", "/"), "", query); err != nil || len(cost.Rows) != 1 {
		t.Errorf("the gallery's tenant sees %+v, %v", cost.Rows, err)
	}
	if cost, err := c.Usage.Cost(c.As("other", "Reader", other.Scope()), "", query); err != nil || len(cost.Rows) != 0 {
		t.Errorf("another tenant sees %+v, %v", cost.Rows, err)
	}
}
