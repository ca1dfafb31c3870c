package printable

import (
	"fmt"
	"strings"
)

const maxListed = 5

// List joins names for a message, such as "a, b, c, d, e and 2 more".
func List[T ~string](names []T) string {
	var shown []string
	for _, name := range names[:min(len(names), maxListed)] {
		shown = append(shown, string(name))
	}
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), len(names)-maxListed)
	}
	return strings.Join(shown, ", ")
}
