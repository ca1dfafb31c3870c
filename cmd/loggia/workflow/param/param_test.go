package param

import "testing"

func TestStorageClassInAnyCase(t *testing.T) {
	if got, err := ParseRegions([]string{"west=1=premium_lrs"}); err != nil || got[0].StorageClass != "Premium_LRS" {
		t.Errorf("--regions: got %+v, %v", got, err)
	}
}
