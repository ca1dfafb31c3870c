package textinput

import "strings"

// Choice returns the choice that text spells in any case. It returns other text unchanged, for validation to refuse.
func Choice[T ~string](text string, choices ...T) T {
	for _, choice := range choices {
		if strings.EqualFold(text, string(choice)) {
			return choice
		}
	}
	return T(text)
}
