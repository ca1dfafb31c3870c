package e2e

import (
	"fmt"
	"testing"

	"loggia/api/v1"
)

// storeState waits until a region's store has the state.
func storeState(t *testing.T, s *servers, seenFrom, region, want string) v1.Store {
	t.Helper()
	var store v1.Store
	eventually(t, "store of "+region+" to be "+want, func() error {
		for _, r := range read[[]v1.Region](t, s.at(seenFrom), "region", "list") {
			if r.Name == region && len(r.Stores) == 1 {
				if store = r.Stores[0]; store.State == want {
					return nil
				}
			}
		}
		return fmt.Errorf("it is %s (%s)", store.State, store.Reason)
	})
	return store
}
