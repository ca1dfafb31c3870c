package health

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	alertsFile = "../../monitoring/alerts.yml"
	manualFile = "../../docs/reference/problems.md"
)

var generalAlerts = map[string]string{failed: "LoggiaFailure", warning: "LoggiaProblem"}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The runbooks need no test here: they are links in the manual, which testing/architecture follows.
func TestRegistry(t *testing.T) {
	alerts := readFile(t, alertsFile)
	for i, k := range Kinds() {
		if k.Code == "" || k.Check == "" || k.Meaning == "" || k.Runbook == "" || generalAlerts[k.Severity] == "" {
			t.Errorf("incomplete: %+v", k)
		}
		if k.Alert != "" && k.Alert != NoAlert && !strings.Contains(alerts, "- alert: "+k.Alert+"\n") {
			t.Errorf("%s: no rule is called %s", k.Code, k.Alert)
		}
		if strings.Contains(k.Remedy, "loggia ") {
			t.Errorf("%s: the remedy names a command", k.Code)
		}
		for _, cause := range k.Follows {
			if cause.plural != "" {
				t.Errorf("%s follows %s, which a summary may replace", k.Code, cause.Code)
			}
		}
		for _, other := range Kinds()[:i] {
			if other.Code == k.Code {
				t.Errorf("two kinds have the code %s", k.Code)
			}
			sameSeries := other.Check == k.Check && other.Severity == k.Severity
			if sameSeries && (other.Alert == "") != (k.Alert == "") {
				t.Errorf("%s and %s have the same labels, so %s covers both or neither", other.Code, k.Code, generalAlerts[k.Severity])
			}
		}
	}
}

// TestReferencePages compares the table of runbooks and the exclusions of the general alerts with the registry.
// make docs runs it to rewrite them.
func TestReferencePages(t *testing.T) {
	for _, part := range []struct{ path, pattern, want string }{
		{manualFile, `(?m)^\| Code \| Kind \|.*\n(\|.*\n)*`, runbookTable()},
		{alertsFile, `level="failed", kind!~".*"`, exclusions(failed)},
		{alertsFile, `level="warning", kind!~".*"`, exclusions(warning)},
	} {
		text := readFile(t, part.path)
		got := regexp.MustCompile(part.pattern).FindString(text)
		switch {
		case got == part.want:
		case got == "" || os.Getenv("LOGGIA_GOLDEN") != "new":
			t.Errorf("%s is out of date; run make docs. It should have:\n%s", part.path, part.want)
		default:
			if err := os.WriteFile(part.path, []byte(strings.Replace(text, got, part.want, 1)), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func runbookTable() string {
	table := "| Code | Kind | Severity | Meaning and runbook | Can follow from | Alert |\n|---|---|---|---|---|---|\n"
	for _, k := range Kinds() {
		var causes []string
		for _, cause := range k.Follows {
			causes = append(causes, "`"+cause.Code+"`")
		}
		target := strings.TrimPrefix("../"+k.Runbook, "../reference/")
		alert := cmp.Or(k.Alert, generalAlerts[k.Severity])
		if alert != NoAlert {
			alert = "`" + alert + "`"
		}
		table += fmt.Sprintf("| `%s` | `%s` | %s | [%s](%s) | %s | %s |\n",
			k.Code, k.Check, k.Severity, k.Meaning, target, strings.Join(causes, ", "), alert)
	}
	return table
}

func exclusions(severity string) string {
	var checks []string
	for _, k := range Kinds() {
		if k.Severity == severity && k.Alert != "" {
			checks = append(checks, k.Check)
		}
	}
	slices.Sort(checks)
	return fmt.Sprintf("level=%q, kind!~%q", severity, strings.Join(slices.Compact(checks), "|"))
}
