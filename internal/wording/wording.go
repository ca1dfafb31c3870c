package wording

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

type rule struct {
	literal  string // longest fixed part of the message, to skip the pattern cheaply
	pattern  *regexp.Regexp
	template string
}

var verb = regexp.MustCompile(`%[dsq]`)

var rules = sync.OnceValue(func() []rule {
	captures := strings.NewReplacer("%d", `(-?\d+)`, "%s", `([^;\n]+?)`, "%q", `("[^"]*")`)
	var all []rule
	for _, rewrite := range rewrites {
		group := 1
		template := verb.ReplaceAllStringFunc(rewrite[1], func(string) string {
			group++
			return fmt.Sprintf("${%d}", group)
		})
		all = append(all, rule{
			literal:  slices.MaxFunc(verb.Split(rewrite[0], -1), func(a, b string) int { return len(a) - len(b) }),
			pattern:  regexp.MustCompile(`(^|: )` + captures.Replace(regexp.QuoteMeta(rewrite[0])) + `($|; |\n)`),
			template: "${1}" + template + fmt.Sprintf("${%d}", group+1),
		})
	}
	return all
})

// Plain rewrites each known message in text, which has the form "context: message; field: message".
func Plain(text string) string {
	for _, r := range rules() {
		if strings.Contains(text, r.literal) {
			text = r.pattern.ReplaceAllString(text, r.template)
		}
	}
	return text
}
