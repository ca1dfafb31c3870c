package deploy

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
)

// fakeARM stores bodies as they are written. A resource named "slow" takes a minute.
type fakeARM struct {
	resources map[string]Object
	writes    []string
	refuse    func(name string, body Object) error
}

func (a *fakeARM) Get(_ context.Context, id, _ string) (Object, error) {
	if a.resources[id] == nil {
		return nil, fault.New(fault.ResourceNotFound, "not found")
	}
	return a.resources[id], nil
}

func (a *fakeARM) List(context.Context, string) ([]string, error) {
	return slices.Sorted(maps.Keys(a.resources)), nil
}

func (a *fakeARM) DryRun(_ context.Context, _, _ string, body Object) (Object, string, error) {
	return body, "", nil
}

func (a *fakeARM) Unknown(string, Object) []string { return nil }

func (a *fakeARM) Write(_ context.Context, method, id, _ string, body Object) (func() (bool, error), error) {
	if a.refuse != nil {
		if err := a.refuse(path.Base(id), body); err != nil {
			return nil, err
		}
	}
	a.writes = append(a.writes, method+" "+path.Base(id))
	if a.resources[id] = body; method == http.MethodDelete {
		delete(a.resources, id)
	}
	began := time.Now()
	return func() (bool, error) { return path.Base(id) != "slow" || time.Since(began) > time.Minute, nil }, nil
}

type fixture struct {
	*testing.T
	fakeARM
	target template.Target
}

func deployTest(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		test(&fixture{t, fakeARM{resources: map[string]Object{}}, template.Target{Subscription: "s", Group: "g", Name: "d", Mode: Incremental}})
	})
}

func (f *fixture) request(text string) Request {
	document, err := template.Parse([]byte(text))
	if err != nil {
		f.Fatal(err)
	}
	return Request{Target: f.target, Template: document}
}

func (f *fixture) internal(message string) { f.Errorf("internal error: %s", message) }

// run deploys a template and checks the writes.
func (f *fixture) run(text, writes string) Report {
	f.Helper()
	f.writes = nil
	report, err := Run(f.Context(), f, f.request(text), func(Report) error { return nil }, f.internal)
	if got := strings.Join(f.writes, ", "); err != nil || got != writes {
		f.Fatalf("wrote %q, want %q; %v, %v", got, writes, report.Error, err)
	}
	return report
}

func thing(name, more string) string {
	return `{type: "A.B/things", apiVersion: "2020-01-01", name: "` + name + `", ` + more + `},`
}

func module(more, properties string) string {
	return `{type: "Microsoft.Resources/deployments", apiVersion: "2022-09-01", name: "m", ` + more + ` properties: {` + properties + `}},`
}

func TestOrderRepetitionAndCompleteMode(t *testing.T) {
	deployTest(t, func(f *fixture) {
		text := `{resources: [` + thing("last", `properties: {of: "[reference('slow').n]"}`) + thing("slow", `properties: {n: 1}`) +
			thing("free", "") + `]}`
		f.run(text, "PUT slow, PUT free, PUT last")
		f.run(text, "")
		f.target.Mode = Complete
		f.run(`{resources: [`+thing("free", "")+`]}`, "DELETE last, DELETE slow")
	})
}

func TestFailureSkipsDependentsAndUnavailableIsRetried(t *testing.T) {
	deployTest(t, func(f *fixture) {
		began := time.Now()
		f.refuse = func(name string, _ Object) error {
			if name == "bad" {
				return fault.At(fault.InvalidParameter, "thing.properties.n", "refused")
			} else if time.Since(began) < time.Minute {
				return fault.New(fault.ServiceUnavailable, "no leader")
			}
			return nil
		}
		report := f.run(`{resources: [`+thing("bad", "")+thing("after", `dependsOn: ["bad"]`)+thing("free", "")+`]}`, "PUT free")
		if report.Error == nil || report.Error.Target != "resources[0].properties.n" {
			f.Errorf("got %v", report.Error)
		}
	})
}

func TestLargeRunDoesNotWaitWithItsMemory(t *testing.T) {
	deployTest(t, func(f *fixture) {
		text := `{variables: {v: "[length(map(range(0, 5), lambda('i', padLeft(1, 4000000))))]"}, resources: [` + thing("slow", "") + `]}`
		if _, err := Run(f.Context(), f, f.request(text), func(Report) error { return nil }, f.internal); !errors.Is(err, errSuspended) {
			f.Errorf("got %v", err)
		}
	})
}

func TestEscapedExpressionsUseTheNestedScope(t *testing.T) {
	child := `{parameters: {n: {type: "string"}}, variables: {v: "[[concat(parameters('n'), '2')]"}, resources: [` +
		thing("[[parameters('n')]", "") + thing("[[variables('v')]", `properties: {text: "[[[literal]"}`) + thing("[parameters('n')]", "") + `]}`
	for _, nested := range []string{child, `"[variables('child')]"`} {
		deployTest(t, func(f *fixture) {
			f.run(`{parameters: {n: {type: "string", defaultValue: "parent"}}, variables: {child: `+child+`}, resources: [`+
				module("", `parameters: {n: {value: "own"}}, template: `+nested)+`]}`, "PUT own, PUT own2, PUT parent")
			if got := template.GetText(f.resources[f.target.GroupID()+"/providers/A.B/things/own2"], "properties", "text"); got != "[literal]" {
				f.Errorf("got %q", got)
			}
		})
	}
}

func TestSecretsStayHiddenThroughModulesAndResources(t *testing.T) {
	deployTest(t, func(f *fixture) {
		text := func(pin string) string {
			return `{parameters: {s: {type: "secureString", defaultValue: "` + pin + `"}}, resources: [` +
				module("", `expressionEvaluationOptions: {scope: "inner"}, parameters: {n: {value: "[add(int(parameters('s')), 1)]"}},
				template: {parameters: {n: {type: "int"}}, resources: [`+
					thing("t", `Tags: {"[string(parameters('n'))]": "x"}, properties: {n: "[parameters('n')]", open: "shown"}`)+`],
				outputs: {n: {type: "int", value: "[parameters('n')]"}, t: {type: "object", value: "[reference('t', '', 'Full')]"}}}`) +
				`], outputs: {o: {type: "object", value: "[reference('m').outputs]"}}}`
		}
		report := f.run(text("73914680"), "PUT t")
		plan, err := Preview(f.Context(), f, f.request(text("73914685")), f.internal)
		if err != nil || len(plan.Changes) != 1 || len(plan.Changes[0].Delta) != 2 {
			f.Fatalf("got %+v, %v", plan.Changes, err)
		}
		f.refuse = func(_ string, body Object) error { return fault.New(fault.InvalidParameter, "bad %v", body) }
		for _, value := range []any{report, plan.Changes, f.run(text("73914685"), "")} {
			if got := template.Encode(value); strings.Contains(got, "7391468") || !strings.Contains(got, "shown") {
				f.Errorf("got %s", got)
			}
		}
		if got := template.Encode(f.resources); strings.Count(got, "73914681") != 2 {
			f.Errorf("the resource lacks the value: %s", got)
		}
	})
}

func (*fixture) Purges(context.Context, string) ([]string, error) { return nil, nil }
