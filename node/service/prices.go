package service

import (
	"cmp"
	"context"
	"math"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
)

// Prices returns the price table.
func (s *Usage) Prices(context.Context) v1.Prices {
	t := s.o.State().Prices()
	out := v1.Prices{Currency: t.Currency, Storage: []v1.StoragePrice{}, Egress: []v1.EgressPrice{}}
	for _, p := range t.Storage {
		out.Storage = append(out.Storage,
			v1.StoragePrice{Class: string(p.Class), Region: string(p.Region), Price: float64(p.Price) / gallery.PriceUnit})
	}
	for _, p := range t.Egress {
		out.Egress = append(out.Egress,
			v1.EgressPrice{From: string(p.From), To: string(p.To), Price: float64(p.Price) / gallery.PriceUnit})
	}
	return out
}

// PutPrices replaces the price table.
func (s *Usage) PutPrices(ctx context.Context, in v1.Prices) (v1.Prices, error) {
	var invalid error
	region := func(name string) gallery.RegionName {
		r, err := optionalRegion(s.o.State(), name, "prices")
		invalid = cmp.Or(invalid, err)
		return r
	}
	amount := func(price float64) int64 {
		n := math.Round(price * gallery.PriceUnit)
		if n < 0 || n > gallery.MaxPrice || n/gallery.PriceUnit != price {
			invalid = cmp.Or(invalid, errorf(gallery.ErrInvalid, "price %v: must be 0 to 1000000, with at most 6 decimals", price))
		}
		return int64(n)
	}
	t := gallery.PriceTable{Currency: in.Currency}
	for _, p := range in.Storage {
		t.Storage = append(t.Storage,
			gallery.StoragePrice{Class: gallery.StorageClass(p.Class), Region: region(p.Region), Price: amount(p.Price)})
	}
	for _, p := range in.Egress {
		t.Egress = append(t.Egress, gallery.EgressPrice{From: region(p.From), To: region(p.To), Price: amount(p.Price)})
	}
	if err := cmp.Or(invalid, t.Validate()); err != nil {
		return v1.Prices{}, err
	}
	_, err := s.propose(ctx, &command.PricesPut{Prices: t})
	return s.Prices(ctx), err
}
