package measure

import (
	"math"
	"slices"
)

// Spread summarizes repeated measurements.
type Spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
	N      int     `json:"n"`
}

// SpreadOf returns the spread of values, which is NaN if there are none.
func SpreadOf(values []float64) Spread {
	if len(values) == 0 {
		return Spread{Median: math.NaN(), Min: math.NaN(), Max: math.NaN()}
	}
	v := slices.Sorted(slices.Values(values))
	middle := v[len(v)/2]
	if len(v)%2 == 0 {
		middle = (v[len(v)/2-1] + middle) / 2
	}
	return Spread{Median: middle, Min: v[0], Max: v[len(v)-1], N: len(v)}
}

// Over returns the spread of one value taken from each item.
func Over[T any](things []T, number func(T) float64) Spread { return SpreadOf(Values(things, number)) }

// Values returns one value of each item.
func Values[T any](things []T, number func(T) float64) []float64 {
	values := make([]float64, 0, len(things))
	for _, t := range things {
		values = append(values, number(t))
	}
	return values
}
