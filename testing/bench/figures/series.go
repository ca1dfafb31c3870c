package main

import (
	"fmt"
	"math"
	"slices"

	"loggia/testing/bench/measure"
)

// number prints with one decimal below 10, and otherwise as a whole number.
type number float64

func (n number) String() string {
	whole := int64(math.Round(float64(n)))
	switch {
	case whole >= 1000:
		return fmt.Sprintf("%d,%03d", whole/1000, whole%1000)
	case n >= 9.95 || n == 0:
		return fmt.Sprint(whole)
	}
	return fmt.Sprintf("%.1f", float64(n))
}

// series holds one sample for each run. It prints as its median.
type series []float64

func (s series) Median() number { return number(measure.SpreadOf(s).Median) }

func (s series) String() string { return s.Median().String() }

// Range returns the lowest and the highest sample.
func (s series) Range() string {
	return fmt.Sprintf("%v to %v", number(slices.Min(s)), number(slices.Max(s)))
}

// ratio prints with two decimals.
type ratio float64

func (r ratio) String() string { return fmt.Sprintf("%.2f", float64(r)) }

// Over returns the median of the ratios within each run, which cancels a drift of the machine's speed.
func (s series) Over(other series) (ratio, error) {
	ratios, err := s.combine(other, func(a, b float64) float64 { return a / b })
	return ratio(ratios.Median()), err
}

// Plus returns the sums within each run.
func (s series) Plus(other series) (series, error) {
	return s.combine(other, func(a, b float64) float64 { return a + b })
}

func (s series) combine(other series, operation func(a, b float64) float64) (series, error) {
	if len(s) != len(other) {
		return nil, fmt.Errorf("%d runs cannot be paired with %d", len(s), len(other))
	}
	combined := make(series, len(s))
	for i := range s {
		combined[i] = operation(s[i], other[i])
	}
	return combined, nil
}
