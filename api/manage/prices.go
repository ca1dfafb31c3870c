package manage

import (
	"fmt"
	"math"

	"loggia/api/v1"
	"loggia/gallery"
)

func showPrices(t gallery.PriceTable) v1.Prices {
	return v1.Prices{Currency: t.Currency,
		Storage: each(t.Storage, func(p gallery.StoragePrice) v1.StoragePrice {
			return v1.StoragePrice{Class: string(p.Class), Region: string(p.Region), Price: float64(p.Price) / gallery.PriceUnit}
		}),
		Egress: each(t.Egress, func(p gallery.EgressPrice) v1.EgressPrice {
			return v1.EgressPrice{From: string(p.From), To: string(p.To), Price: float64(p.Price) / gallery.PriceUnit}
		})}
}

func parsePrices(in v1.Prices) (t gallery.PriceTable, err error) {
	amount := func(price float64) int64 {
		n := math.Round(price * gallery.PriceUnit)
		if err == nil && (n < 0 || n > gallery.MaxPrice || n/gallery.PriceUnit != price) {
			err = &gallery.Error{Kind: gallery.ErrInvalid,
				Message: fmt.Sprintf("price %v: must be 0 to 1000000, with at most 6 decimals", price)}
		}
		return int64(n)
	}
	t.Currency = in.Currency
	for _, p := range in.Storage {
		t.Storage = append(t.Storage,
			gallery.StoragePrice{Class: storageClass(p.Class), Region: gallery.RegionName(p.Region), Price: amount(p.Price)})
	}
	for _, p := range in.Egress {
		t.Egress = append(t.Egress,
			gallery.EgressPrice{From: gallery.RegionName(p.From), To: gallery.RegionName(p.To), Price: amount(p.Price)})
	}
	return t, err
}
