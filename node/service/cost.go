package service

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// The units of prices.
const (
	billingMonth = 730 * time.Hour
	billingGiB   = 1 << 30
)

// Cost prices the versions of a subscription for a period. A period that ends in the future assumes no further changes.
func (s *Usage) Cost(ctx context.Context, sub gallery.SubscriptionID, q v1.CostQuery) (v1.Cost, error) {
	v := s.o.State.View()
	now := time.Now().UTC()
	if applied := v.Meta().Time; !now.After(applied) { // this node's clock may be behind the leader's
		now = applied.Add(time.Millisecond)
	}
	q, err := completeCostQuery(q, now)
	if err != nil {
		return v1.Cost{}, err
	}
	if q.All {
		sub = ""
	}

	r := costReport{
		CostQuery: q,
		view:      v,
		prices:    v.Prices(),
		rows:      map[costKey]*v1.CostRow{},
		unpriced:  map[string]bool{},
		previous:  map[gallery.VersionRef]*gallery.UsageRecord{},
		counted:   map[countedWrite]bool{},
	}

	records := v.Usage(sub, q.To)
	if q.All && !isOperator(ctx) { // a role at the root covers only its own tenant
		readable := map[gallery.SubscriptionID]bool{}
		for _, row := range v.Subscriptions("") {
			readable[row.ID] = s.o.Access.Reach(ctx, row.Tenant, "Microsoft.CostManagement/query/read").Covers(row.ID.Scope())
		}
		records = slices.DeleteFunc(records, func(u *gallery.UsageRecord) bool { return !readable[u.Version.Subscription] })
	}

	// Versions can share a disk. Its writes count for the oldest one.
	slices.SortStableFunc(records, func(a, b *gallery.UsageRecord) int { return a.Created.Compare(b.Created) })
	for _, record := range records {
		if record.Part == 0 {
			r.addCharges(record)
		}
		r.addWrites(record)
	}
	return r.result(), nil
}

func completeCostQuery(q v1.CostQuery, now time.Time) (v1.CostQuery, error) {
	q.By = cmp.Or(q.By, "gallery")
	if q.To.IsZero() {
		q.To = now
	}
	if last := q.To.UTC().Add(-1); q.From.IsZero() {
		q.From = time.Date(last.Year(), last.Month(), 1, 0, 0, 0, 0, time.UTC)
	}
	period := q.From.Format(time.RFC3339) + " to " + q.To.Format(time.RFC3339)
	switch {
	case !slices.Contains([]string{"subscription", "gallery", "version", "region"}, q.By):
		return q, &gallery.Error{Kind: gallery.ErrInvalid, Field: "by", Message: "must be subscription, gallery, version or region"}
	case !q.From.Before(q.To):
		return q, errorf(gallery.ErrInvalid, "the period %s must start before it ends", period)
	case now.Sub(q.From) > gallery.UsageHistory || q.To.Sub(now) > gallery.UsageHistory:
		return q, errorf(gallery.ErrInvalid, "the period %s must be within %.0f days of today", period, gallery.UsageHistory.Hours()/24)
	}
	return q, nil
}

type costReport struct {
	v1.CostQuery
	view     *state.View
	prices   *gallery.PriceTable
	rows     map[costKey]*v1.CostRow
	unpriced map[string]bool
	previous map[gallery.VersionRef]*gallery.UsageRecord
	counted  map[countedWrite]bool
}

// costKey identifies and orders the rows of a report.
type costKey struct {
	subscription gallery.SubscriptionID
	name         string
	version      gallery.Version
}

type countedWrite struct {
	replica  gallery.ReplicaKey
	finished int64
}

func (r *costReport) includes(t time.Time) bool { return !t.Before(r.From) && t.Before(r.To) }

func (r *costReport) row(ref gallery.VersionRef, region gallery.RegionName) *v1.CostRow {
	key := costKey{subscription: ref.Subscription}
	name := string(ref.Subscription)
	switch r.By {
	case "region":
		key = costKey{name: string(region)}
		name = string(region)
	case "gallery":
		key.name, name = string(ref.Gallery.Fold()), string(ref.Gallery)
	case "version":
		key.name = ref.ImageRef.Fold().String()
		key.version = ref.Version
		name = ref.String()
	default:
		if sub := r.view.Subscription(ref.Subscription); sub != nil {
			name = cmp.Or(sub.Name, name)
		}
	}
	if r.rows[key] == nil {
		r.rows[key] = &v1.CostRow{Name: name, Subscription: string(key.subscription)}
	}
	return r.rows[key]
}

// addCharges adds the storage of a record, and egress for each region that the version did not have before it.
func (r *costReport) addCharges(record *gallery.UsageRecord) {
	start := record.Created
	reached := map[gallery.RegionName]bool{record.Home: true}
	if before := r.previous[record.Version]; before != nil && before.Created.Equal(record.Created) {
		start = before.Until
		for _, set := range before.Sets {
			reached[set.Region] = true
		}
	}
	r.previous[record.Version] = record

	held := min(record.Until.Sub(r.From), r.To.Sub(r.From)) - max(start.Sub(r.From), 0)
	for _, set := range record.Sets {
		if held > 0 {
			row := r.row(record.Version, set.Region)
			bytes := record.Occupied * int64(set.ReplicaCount)
			price, found := r.prices.StorageIn(set.Region, set.StorageClass)
			if !found {
				r.unpriced[fmt.Sprintf("%s in %s", set.StorageClass, set.Region)] = true
			}
			quantity := float64(bytes) / billingGiB * held.Hours() / billingMonth.Hours()
			row.StorageGiBMonths += quantity
			row.StorageCost += quantity * price
			if !record.Until.Before(r.To) {
				row.StorageBytes += bytes
			}
		}

		if !reached[set.Region] && r.includes(start) {
			reached[set.Region] = true
			row := r.row(record.Version, set.Region)
			price, found := r.prices.EgressOn(record.Home, set.Region)
			if !found {
				r.unpriced[fmt.Sprintf("egress from %s to %s", record.Home, set.Region)] = true
			}
			row.EgressBytes += record.Occupied
			row.EgressCost += float64(record.Occupied) / billingGiB * price
		}
	}
}

func (r *costReport) addWrites(record *gallery.UsageRecord) {
	for _, w := range record.Writes {
		key := countedWrite{w.Replica, w.Finished.UnixNano()}
		if w.Finished.Before(record.Created) { // an upload precedes its version
			w.Finished = record.Created
		}
		if !r.counted[key] && r.includes(w.Finished) {
			row := r.row(record.Version, w.Replica.Region)
			row.StoredBytes += w.Stored
			row.SentBytes += w.Sent
		}
		r.counted[key] = true
	}
}

func (r *costReport) result() v1.Cost {
	out := v1.Cost{
		From:     r.From,
		To:       r.To,
		By:       r.By,
		Currency: r.prices.Currency,
		Rows:     []v1.CostRow{},
		Total:    v1.CostRow{Name: "total"},
		Unpriced: slices.Sorted(maps.Keys(r.unpriced)),
	}
	for _, key := range slices.SortedFunc(maps.Keys(r.rows), func(a, b costKey) int {
		return cmp.Or(cmp.Compare(a.subscription, b.subscription), cmp.Compare(a.name, b.name), a.version.Compare(b.version))
	}) {
		row := r.rows[key]
		total := &out.Total
		row.Cost = row.StorageCost + row.EgressCost
		out.Rows = append(out.Rows, *row)
		total.StorageBytes += row.StorageBytes
		total.StorageGiBMonths += row.StorageGiBMonths
		total.EgressBytes += row.EgressBytes
		total.StorageCost += row.StorageCost
		total.EgressCost += row.EgressCost
		total.Cost += row.Cost
		total.StoredBytes += row.StoredBytes
		total.SentBytes += row.SentBytes
	}
	return out
}

func (s *Usage) Prices(context.Context) (gallery.PriceTable, error) {
	return *s.o.State.View().Prices(), nil
}

func (s *Usage) PutPrices(ctx context.Context, t gallery.PriceTable) (gallery.PriceTable, error) {
	var invalid error
	resolve := func(region *gallery.RegionName) {
		name, err := optionalRegion(s.o.State.View(), string(*region), "prices")
		*region, invalid = name, cmp.Or(invalid, err)
	}
	t.Storage = slices.Clone(t.Storage)
	t.Egress = slices.Clone(t.Egress)
	for i := range t.Storage {
		resolve(&t.Storage[i].Region)
	}
	for i := range t.Egress {
		resolve(&t.Egress[i].From)
		resolve(&t.Egress[i].To)
	}
	if err := cmp.Or(invalid, t.Validate()); err != nil {
		return t, err
	}
	if _, err := s.propose(ctx, &command.PricesPut{Prices: t}); err != nil {
		return t, err
	}
	return s.Prices(ctx)
}
