package template

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// This file has the subset of .NET's string and number formats that templates use.

var (
	placeholder  = regexp.MustCompile(`\{\{|\}\}|\{(\d{1,4})(?:, *(-?\d{1,3}))?(?::([^{}]*))?\}|[{}]`)
	numberFormat = regexp.MustCompile(`^([DdXx])(\d{0,2})$`)
)

// atoi converts digits that a pattern has matched. An absent group is 0.
func atoi(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

func format(s scope, a []any) any {
	var size int64
	return placeholder.ReplaceAllStringFunc(as[string](s, a[0]), func(match string) string {
		s.charge(elementCost)
		if match == "{{" || match == "}}" {
			return match[:1]
		}
		parts := placeholder.FindStringSubmatch(match)
		index := atoi(parts[1]) + 1
		if parts[1] == "" || index >= len(a) {
			s.fail("'%s' refers to no argument. Write literal braces as {{ and }}.", match)
		}
		text := toText(a[index])
		if n, ok := a[index].(int64); ok && parts[3] != "" {
			text = formatNumber(s, n, parts[3])
		} else if parts[3] != "" && typeName(a[index]) == "float" {
			s.warn("The format in '%.40s' is ignored, because the number is not an integer. Pass the number as a string.", match)
		}
		text = fmt.Sprintf("%*s", atoi(parts[2]), text)
		size += int64(len(text))
		s.checkSize(size)
		return text
	})
}

func formatNumber(s scope, n int64, layout string) string {
	if strings.Trim(layout, "0") == "" {
		layout = "D" + strconv.Itoa(len(layout))
	}
	if strings.EqualFold(layout, "N0") {
		text := strconv.FormatInt(n, 10)
		for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
			text = text[:i] + "," + text[i:]
		}
		return text
	}
	parts := numberFormat.FindStringSubmatch(layout)
	if parts == nil {
		s.fail("The number format '%s' is not supported. Use D, X, N0 or zeros.", layout)
	}
	return fmt.Sprintf("%.*"+strings.ReplaceAll(parts[1], "D", "d"), max(atoi(parts[2]), 1), n)
}
