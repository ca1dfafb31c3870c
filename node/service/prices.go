package service

import (
	"cmp"
	"context"
	"slices"

	"loggia/fsm/command"
	"loggia/gallery"
)

// Prices returns the price table.
func (s *Usage) Prices(context.Context) (gallery.PriceTable, error) {
	return *s.o.State.View().Prices(), nil
}

// PutPrices replaces the price table.
func (s *Usage) PutPrices(ctx context.Context, t gallery.PriceTable) (gallery.PriceTable, error) {
	var invalid error
	resolve := func(region *gallery.RegionName) {
		name, err := optionalRegion(s.o.State.View(), string(*region), "prices")
		*region, invalid = name, cmp.Or(invalid, err)
	}
	t.Storage, t.Egress = slices.Clone(t.Storage), slices.Clone(t.Egress)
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
