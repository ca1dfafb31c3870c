package health

import (
	"fmt"
	"strings"

	v1 "loggia/api/v1"
	"loggia/internal/printable"
)

// StoreDetail describes a store's state and space.
func StoreDetail(s v1.Store) string {
	detail := strings.TrimSuffix(s.Label()+": "+s.Reason, ": ")
	if s.Total > 0 {
		detail += fmt.Sprintf(", %s of %s free", printable.Size(s.Free), printable.Size(s.Total))
	}
	return detail
}

// StoreProblems judges a store by its status. The doctor also calls it.
func StoreProblems(s v1.StoreStatus) (out []v1.Problem) {
	const spaceAdvice = "Add space or another store, or delete old versions."
	add := func(kind *Kind, detail, advice string, keys ...string) {
		path := s.Region + "/" + s.Name
		out = append(out, kind.New(v1.Problem{Subject: path, Store: path, Detail: detail, Advice: advice}, keys...))
	}

	switch detail := StoreDetail(s.Store); {
	case s.State == "full" && s.Label() == "full":
		add(StoreFull, detail, spaceAdvice)
	case s.State == "full" && s.Cause != "denied":
		add(StoreReadOnly, detail, "Check the disks and the log of the server at "+s.Location+". A full pool can cause this too.")
	case s.State == "full" && s.Kind == "s3":
		add(StoreReadOnly, detail, "Fix its permissions, or lift its cap. "+
			"If its policy demands encryption, set s3.sse or s3.sse_kms_key_id and restart the region's nodes.")
	case s.State == "full":
		add(StoreReadOnly, detail, "Check the permissions of "+s.Location+", and that it is not mounted read-only.")
	case s.State == "forbidden":
		add(StoreDown, detail, "Fix its credentials or permissions, then reload the region's nodes.")
	case s.State != "ok":
		add(StoreDown, detail, "Check that a node of the region runs and can reach "+s.Location+".")
	case s.Free < s.Total/10:
		add(StoreLow, "low on space"+strings.TrimPrefix(detail, s.State), spaceAdvice)
	}

	if s.Damaged > 0 {
		add(StoreDamaged, fmt.Sprintf("damaged replicas: %d", s.Damaged), "Run: loggia verify --region "+s.Region+" --repair")
	}
	if s.DrainError != "" {
		add(DrainBlocked, "the drain is blocked: "+s.DrainError, "Add a store that can take its replicas.")
	}
	for _, warning := range s.Warnings {
		add(BucketSetting, warning, "Review the bucket's configuration.", warning)
	}
	return out
}
