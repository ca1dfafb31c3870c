package lastrelease

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// generated matches the values that differ in each cluster: ids, hashes, times, durations, rates, ports and secrets.
// The scenario's disks are tiny, so a size in GiB or TiB is the machine's free space.
var generated = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\b([0-9a-f]{8}|[0-9a-f]{16}|[0-9a-f]{32})\b|` +
	`\d{4}-\d\d-\d\d([T ][\d:.]+Z?)?|\b20\d{6}\b|\b(\d+[hm])*[\d.]+[mµ]?s\b|[\d.]+ \w*B/s|127\.0\.0\.1:\d+|just now|\d+m ago|[\d.]+ [GT]iB`)

// counters matches the JSON members whose value depends on timing or on the release, and can still be equal in two runs.
var counters = regexp.MustCompile(`(?i)(etag|index|epoch|sequence|revocationUndone|clusterVersion|free|freeBytes|rate|duration|downloadCount|\.(request|id|agent))$`)

var numbers = regexp.MustCompile(`\d[\d.]*( \w*B\b)?`)

// factsOf lists what a program can read from an output: the members of JSON, or else the lines. With shapeOnly, it leaves out
// the values of members and the numbers in lines.
func factsOf(output string, shapeOnly bool) (facts []string) {
	var document any
	if json.Unmarshal([]byte(output), &document) == nil {
		return membersOf("$", document, shapeOnly)
	}
	for line := range strings.Lines(generated.ReplaceAllString(output, "*")) {
		if shapeOnly {
			line = numbers.ReplaceAllString(line, "*")
		}
		if fields := strings.Fields(line); len(fields) > 0 {
			facts = append(facts, strings.Join(fields, " "))
		}
	}
	return facts
}

func membersOf(path string, value any, shapeOnly bool) []string {
	facts := []string{fmt.Sprintf("%s is %T", path, value)}
	switch value := value.(type) {
	case map[string]any:
		for name, member := range value {
			facts = append(facts, membersOf(path+"."+generated.ReplaceAllString(name, "*"), member, shapeOnly)...)
		}
	case []any:
		for _, element := range value {
			facts = append(facts, membersOf(path+"[]", element, shapeOnly)...)
		}
	default:
		if !shapeOnly && !counters.MatchString(path) {
			facts = append(facts, fmt.Sprintf("%s = %q", path, generated.ReplaceAllString(fmt.Sprint(value), "*")))
		}
	}
	return facts
}

// lost returns the facts of before that after lacks. A line may have gained columns at its end.
func lost(before, after []string) []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(before))), func(fact string) bool {
		return slices.Contains(after, fact) || slices.ContainsFunc(after, func(other string) bool { return strings.HasPrefix(other, fact+" ") })
	})
}

func TestOnlyAdditionsPass(t *testing.T) {
	for _, c := range []struct {
		before, after string
		breaks        bool
	}{
		{`{"a": 1}`, `{"b": 2, "a": 1}`, false},
		{`{"a": 1}`, `{"a": 2}`, true},
		{`{"a": 1}`, `{"a": "1"}`, true},
		{`{"a": []}`, `{"a": null}`, true},
		{`[{"etag": "1", "at": "2027-01-02T10:00:00Z"}]`, `[{"etag": "2", "at": "2027-01-03T11:00:00.5Z"}]`, false},
		{`[{"etag": "1"}]`, `[{}]`, true},
		{`{"duration": "PT0.015S"}`, `{"duration": "PT0.075S"}`, false},
		{"NAME SIZE\na 1", "NAME  SIZE  AGE\na  1  2", false},
		{"NAME SIZE\na 1", "NAME AGE SIZE\na 2 1", true},
		{"a 1", "a 12", true},
		{"east 4.0 KiB 79.9 GiB", "east 4.0 KiB 79.8 GiB", false},
		{"east 4.0 KiB 79.9 GiB", "east 8.0 KiB 79.9 GiB", true},
	} {
		if got := lost(factsOf(c.before, false), factsOf(c.after, false)); (len(got) > 0) != c.breaks {
			t.Errorf("from %s to %s: lost %q", c.before, c.after, got)
		}
	}
}
