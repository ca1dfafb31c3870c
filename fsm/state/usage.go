package state

import (
	"slices"
	"time"

	"loggia/gallery"
)

var (
	prices = &table[gallery.PriceTable]{name: "prices", key: func(*gallery.PriceTable) []byte { return []byte{0} }}

	// Usage records are ordered by age.
	usageRecords = &table[gallery.UsageRecord]{
		name: "usageRecord",
		key: func(r *gallery.UsageRecord) []byte {
			return number(append(number(nil, r.Index), versionKey(r.Version)...), uint64(r.Part))
		},
	}
)

// Prices returns the price table, which may be empty.
func (v *View) Prices() *gallery.PriceTable {
	if t := find(v, prices, []byte{0}); t != nil {
		return t
	}
	return &gallery.PriceTable{}
}

// OldestUsageRecord returns the record that ended first, or nil.
func (v *View) OldestUsageRecord() *gallery.UsageRecord {
	for r := range v.iterate(usageRecords.name, "id", nil, false) {
		return r.(*gallery.UsageRecord)
	}
	return nil
}

// Usage returns the stored records of a subscription, oldest first, followed by one for each version that still has
// replicas, ending at until. An empty subscription selects all.
func (v *View) Usage(sub gallery.SubscriptionID, until time.Time) []*gallery.UsageRecord {
	records := slices.DeleteFunc(list(v, usageRecords, "id", nil), func(r *gallery.UsageRecord) bool {
		return sub != "" && r.Version.Subscription != sub
	})
	current := v.AllVersions()
	for _, deleted := range v.AllDeletedVersions() {
		current = append(current, &deleted.Version)
	}
	for _, row := range current {
		if (sub == "" || row.Ref.Subscription == sub) && len(row.Imports) == 0 {
			records = append(records, v.UsageOf(row, until))
		}
	}
	return records
}

// UsageOf describes the current replicas of a version.
func (v *View) UsageOf(row *gallery.ImageVersion, until time.Time) *gallery.UsageRecord {
	record := &gallery.UsageRecord{
		Version: row.Ref,
		Created: row.Created,
		Until:   until,
		Home:    row.Location,
		Sets:    row.Publishing.BilledSets(),
	}
	for _, d := range row.Disks {
		disk := v.Disk(d.Disk)
		if disk == nil {
			continue
		}
		record.Occupied += disk.Data
		for _, r := range v.ReplicasOfDisk(d.Disk) {
			if !r.Whole() || !r.Key.In(record.Sets) {
				continue
			}
			write := gallery.ReplicaWrite{Replica: r.Key, Finished: r.Finished, Stored: r.Stored}
			if r.Attempts == 0 { // created by the upload
				write.Stored -= disk.Deduplicated
			} else {
				write.Sent = max(r.Progress.Sent-r.CopiedLocally, 0)
			}
			record.Writes = append(record.Writes, write)
		}
	}
	return record
}
