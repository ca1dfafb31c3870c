package describe

import (
	"fmt"
	"strings"

	v1 "loggia/api/v1"
	"loggia/internal/printable"
)

// Work describes the progress of a garbage collection or a scrub, such as "marking 25%".
func Work(p v1.WorkProgress) string {
	phase := strings.ToLower(printable.Line(p.Phase))
	if p.Total <= 0 {
		return phase
	}
	return fmt.Sprintf("%s %d%%", phase, 100*p.Done/p.Total)
}
