package tokens

import (
	"testing"
	"time"

	"loggia/gallery"
)

func TestKeyOfAFastClockSigns(t *testing.T) {
	now := time.Now()
	rows := []*gallery.SigningKey{{ID: "next", NotBefore: now.Add(time.Hour * 50)}, {ID: "first", NotBefore: now.Add(9 * time.Hour)}}
	if key := current(rows, now); key == nil || key.ID != "first" {
		t.Errorf("the signing key is %+v", key)
	}
}
