// Package roleactions finds the misspelled actions of a custom role. The cluster accepts them, as Azure does.
package roleactions

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"

	"loggia/gallery/rbac"
	"loggia/node/apitable"
)

var validEnding = regexp.MustCompile(`(?i)\*[^/]*$|.+/(read|write|delete|action)$`)

// Check refuses a pattern whose ending no action has.
func Check(pattern string) error {
	if !validEnding.MatchString(pattern) {
		return errors.New("must end in /read, /write, /delete, /action or *")
	}
	return nil
}

// ownPattern recognizes the patterns whose actions are all known. No other type of Microsoft.Compute starts with "gal".
var ownPattern = regexp.MustCompile(`(?i)^(Loggia|(Microsoft\.Compute|\*)/gal)`)

// CheckException refuses an exception that can match no action, and would leave the role with a right that its author
// meant to remove. It accepts the actions of other providers.
func CheckException(pattern string) error {
	if err := Check(pattern); err != nil || matchesKnown(pattern) {
		return err
	}
	provider, _, _ := strings.Cut(pattern, "/")
	switch {
	case !strings.Contains(provider, ".") && !strings.HasPrefix(provider, "*"):
		return errors.New("has no provider, so it would exclude nothing; start it with one, such as Microsoft.Compute/")
	case ownPattern.MatchString(pattern):
		return errors.New("matches no action, so it would exclude nothing; see docs/reference/actions.md")
	}
	return nil
}

func matchesKnown(pattern string) bool {
	return slices.ContainsFunc(known(), func(action string) bool { return rbac.Match(pattern, action) })
}

// known lists the actions below Microsoft.Compute/galleries and Loggia. ARM's routes need none that /v1 lacks.
var known = sync.OnceValue(func() []string {
	actions := []string{rbac.ActionCreateVersion}
	for _, route := range (apitable.Handlers{}).Table() {
		if route.Action != "" {
			actions = append(actions, route.Action, strings.Replace(route.Action, "/galleries/images/", "/galleries/applications/", 1))
		}
	}
	slices.Sort(actions)
	return slices.Compact(actions)
})
