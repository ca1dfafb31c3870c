package v1

import "time"

// Usage is the current value and the limit of one quota of a subscription in a region.
type Usage struct {
	Region      string `json:"region"`
	Name        string `json:"name"`
	Description string `json:"description"`
	Unit        string `json:"unit"` // Count or Bytes
	Current     int64  `json:"currentValue"`
	Limit       int64  `json:"limit"`
}

// Quota overrides a default limit. An empty subscription or region applies to each one.
type Quota struct {
	Name         string `json:"name"`
	Subscription string `json:"subscriptionId,omitempty" omitted:"for all subscriptions"`
	Region       string `json:"region,omitempty" omitted:"for every region"`
	Limit        int64  `json:"limit"`
}

// Prices is the operator's price table. An omitted region matches any.
type Prices struct {
	Currency string         `json:"currency"`
	Storage  []StoragePrice `json:"storage"`
	Egress   []EgressPrice  `json:"egress"`
}

// StoragePrice is the price of a replica per GiB and month of 730 hours.
type StoragePrice struct {
	Class  string  `json:"class"`
	Region string  `json:"region,omitempty"`
	Price  float64 `json:"price"`
}

// EgressPrice is the price per GiB between two regions.
type EgressPrice struct {
	From  string  `json:"from,omitempty"`
	To    string  `json:"to,omitempty"`
	Price float64 `json:"price"`
}

// CostQuery holds the query parameters of GET /v1/cost.
type CostQuery struct {
	By       string    // subscription, gallery (default), version or region
	From, To time.Time // default: from the start of the month (UTC) until now
	All      bool      // all subscriptions instead of the selected one
}

// Cost is the cost of versions in a period.
type Cost struct {
	From     time.Time `json:"from"`
	To       time.Time `json:"to"`
	By       string    `json:"by"`
	Currency string    `json:"currency"`
	Rows     []CostRow `json:"rows"`
	Total    CostRow   `json:"total"`
	Unpriced []string  `json:"unpriced,omitempty"` // classes and links that were used and have no price
}

// CostRow is the cost of one subscription, gallery, version or region.
type CostRow struct {
	Name             string  `json:"name"`
	Subscription     string  `json:"subscriptionId,omitempty"`
	StorageBytes     int64   `json:"storageBytes"` // occupied size times replicas, at the end of the period
	StorageGiBMonths float64 `json:"storageGiBMonths"`
	EgressBytes      int64   `json:"egressBytes"`
	StorageCost      float64 `json:"storageCost"`
	EgressCost       float64 `json:"egressCost"`
	Cost             float64 `json:"cost"`
	StoredBytes      int64   `json:"storedBytes"` // really added to stores in the period
	SentBytes        int64   `json:"sentBytes"`   // really sent between regions in the period
}

// EstimateRequest describes a change of a version, or a new version, that is not carried out.
type EstimateRequest struct {
	VersionPatch
	Location      string `json:"location,omitempty"`      // of a new version
	EncryptionSet string `json:"encryptionSet,omitempty"` // ARM id; of a new version
	// Bytes gives, by region, what the client found to be missing there. It replaces the server's upper bound.
	Bytes map[string]int64 `json:"bytes,omitempty"`
	// Sample is as in UploadRequest. With it, the bases may belong to other definitions.
	Sample string `json:"-"`
}

// Estimate is the result of a dry run.
type Estimate struct {
	Regions  []RegionEstimate `json:"regions"`
	Warnings []Warning        `json:"warnings,omitempty"`
}

// RegionEstimate is what a change means for one region.
type RegionEstimate struct {
	Region         string `json:"region"`
	ReplicasBefore int    `json:"replicasBefore"`
	Replicas       int    `json:"replicas"`
	Upload         bool   `json:"upload,omitempty"`     // the bytes come from the client
	Bytes          int64  `json:"bytes"`                // compressed bytes to send to the region
	UpperBound     bool   `json:"upperBound,omitempty"` // Bytes and Seconds ignore deduplication or deltas
	// Seconds is the transfer time under the bandwidth limits. It is absent if none applies.
	Seconds *float64 `json:"seconds,omitempty"`
	Bases   []string `json:"bases,omitempty"` // the versions in the region that are likeliest to share data

	SpaceNeeded int64 `json:"spaceNeeded,omitempty"` // bytes that the missing replicas take in the region's stores
	// SpaceFree is what those stores can still take, by their last reports. It is absent if one cannot tell.
	SpaceFree *int64 `json:"spaceFree,omitempty"`
	NoSpace   bool   `json:"noSpace,omitempty"` // the missing replicas do not fit
}
