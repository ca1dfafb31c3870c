package azure_test

import (
	"fmt"
	"strings"
	"testing"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/testing/harness/memservice"
)

const onlyIfNotExists = `"@options": {onlyIfNotExists: []}`

// symbolic returns a template as Bicep writes it, with one output of any type.
func symbolic(resources, output string) string {
	return `{languageVersion: "2.0", resources: {` + resources + `}, outputs: {o: {value: "[` + output + `]"}}}`
}

func versionOnce(regions string) string {
	return symbolic(`v: {`+onlyIfNotExists+`, type: "Microsoft.Compute/galleries/images/versions", apiVersion: "2023-07-03",
		name: "g/i/1.0.0", location: "north", properties: {publishingProfile: {targetRegions: [`+regions+`]},
		storageProfile: {source: {id: "`+baseSnapshot+`"}}}}`, "reference('v').publishingProfile.excludeFromLatest")
}

func moduleWith(more, outputs string) string {
	return `{type: "Microsoft.Resources/deployments", apiVersion: "2025-04-01", ` + more + `, properties: {mode: "Incremental",
		template: {languageVersion: "2.0", resources: {}, outputs: {` + outputs + `}}}},`
}

func (w *workflow) outputIs(text, want string) {
	w.t.Helper()
	properties := w.deploy(w.deployment("Incremental", text, ""), "Succeeded")
	if got := template.Encode(template.Get(properties, "outputs", "o", "value")); got != want {
		w.t.Errorf("%s:\n got %s\nwant %s", text, got, want)
	}
}

func TestOnlyIfNotExistsKeepsAVersion(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		text := versionOnce(`{name: "north"}`)
		w.whatIf(w.deployment("Incremental", text, ""), "Create:1")
		w.outputIs(text, "false")
		w.do("PATCH", w.versions+"1.0.0", `{"properties":{"publishingProfile":{"excludeFromLatest":true}}}`)
		w.outputIs(text, "true")

		complete := w.deployment("Complete", text, "")
		w.whatIf(complete, "Delete:1 NoChange:1")
		w.deploy(complete, "Succeeded")
		w.refused(fault.ResourceNotFound, "GET", baseSnapshot, "")
		w.outputIs(text, "true") // although its source is gone
	})
}

func TestResumedOnlyIfNotExistsWaitsForReplication(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.deploy(w.deployment("Incremental", versionOnce(`{name: "north"}, {name: "south"}`), ""), "Running")
		w.lead()
		w.deploymentIs("Running")
		w.lead(func() { w.replicateBase("south", 1) })
		w.deploymentIs("Succeeded")
	})
}

func TestUnreadableResourceDoesNotCountAsMissing(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.do("PUT", groupID+"2", `{"location":"north"}`)
		contributor := w.As("", "Contributor", groupID+"2")
		for _, resource := range []string{onlyIfNotExists, `existing: true, "@options": {nullIfNotFound: []}`} {
			body := w.deployment("Incremental", symbolic(`g: `+galleryResource("g", `resourceGroup: "default", `+resource), "reference('g')"), "")
			_, err := w.ARM.Do(contributor, newCall("POST", groupID+"2/providers/Microsoft.Resources/deployments/d/validate", body))
			w.contains(fmt.Sprint(err), "galleries/read")
		}
	})
}

func TestBicepFeatures(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		optional := `existing: true, "@options": {nullIfNotFound: []}`
		w.outputIs(symbolic(`a: `+galleryResource("absent", optional)+`g: `+galleryResource("g", optional),
			"createArray(reference('a'), reference('a', '2023-07-03', 'full'), reference('g', '2023-07-03', 'full').name)"), `[null,null,"g"]`)

		counter := symbolic(`g: `+galleryResource("counted", `properties: {description: "[string(not(empty(target('full'))))]"},
			tags: {n: "[concat(tryGet(target('full'), 'tags', 'n'), 'x')]", was: "[coalesce(tryGet(target(), 'description'), '-')]"}`),
			"createArray(reference('g').description, reference('g', '', 'full').tags)")
		w.outputIs(counter, `["False",{"n":"x","was":"-"}]`)
		w.whatIf(w.deployment("Incremental", counter, ""), "Modify:1")
		w.outputIs(counter, `["True",{"n":"xx","was":"False"}]`)

		loop := `name: "[string(copyIndex())]", copy: {name: "m", count: 3}, condition: "[not(equals(copyIndex(), 1))]"`
		w.outputIs(symbolic(`m: `+moduleWith(loop, `n: {value: "x"}`), "map(references('m'), lambda('m', lambdaVariables('m').outputs.n.value))"),
			`["x","x"]`)

		const reader = "acdd72a7-3385-48ef-bd42-f606fba81ae7"
		w.outputIs(symbolic("", "roleDefinitions('reader')"), `{"id":"/subscriptions/`+string(memservice.Subscription)+
			`/providers/Microsoft.Authorization/roleDefinitions/`+reader+`","roleDefinitionId":"`+reader+`"}`)
	})
}

func TestIndexFromTheEndKeepsAGalleryInCompleteMode(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.do("PUT", computeInGroup+"/galleries/kept", `{"location":"north"}`)
		w.deploy(w.deployment("Complete", `{variables: {cfg: {regions: ["south", "north"]}}, resources: [`+galleryResource("kept",
			`condition: "[equals(tryGet(variables('cfg'), 'regions', createObject('value', 1, 'fromEnd', true())), 'north')]"`)+`]}`, ""), "Succeeded")
		w.do("GET", computeInGroup+"/galleries/kept", "")
	})
}

func TestSecureOutputOfAModuleStaysSecret(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		const outputs = "listOutputsWithSecureValues('m', '2025-04-01')"
		text := symbolic(`m: `+moduleWith(`name: "m"`, `s: {type: "securestring", value: "made-up"}, open: {type: "string", value: "shown"}`)+
			`g: `+galleryResource("tagged", `tags: {t: "[concat('is ', `+outputs+`.s)]"}`), outputs)
		changes := w.whatIf(w.deployment("Incremental", text, ""), "Create:1")
		w.outputIs(text, `{"open":"shown","s":"***"}`)
		w.contains(w.do("GET", computeInGroup+"/galleries/tagged", "").Body, "is made-up")
		shown := template.Encode([]any{changes, w.deploymentIs("Succeeded"), w.do("POST", deploymentID+"/exportTemplate", "").Body})
		if strings.Contains(shown, "made-up") {
			w.t.Errorf("the secret is in %s", shown)
		}
	})
}

func TestIgnoredPartsOfATemplateAreNamed(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		body := w.deployment("Incremental", `{languageVersion: "2.0", asserts: {a: true}, resources: {
			g: `+galleryResource("[concat('new', copyIndex())]", `copy: {name: "g", count: 2}, method: "PATCH", comments: "known",
				"@options": {retryOn: [["Conflict"], 5], nullIfNotFound: []}, properties: {Description: "known", softDeletePolicy: {on: true}}`)+`
			skipped: `+galleryResource("skipped", `condition: false, "@options": {unseen: []}`)+`
			l: {type: "Microsoft.Authorization/locks", apiVersion: "2020-05-01", name: "l", properties: {level: "CanNotDelete", note: "n"}},
			m: `+moduleWith(`name: "m", identity: {type: "UserAssigned"}, `+onlyIfNotExists, "")+`},
			outputs: {o: {value: "[createArray(reference('l', 'Full'), createObject('a', 1, 'a', 2), format('{0:F2}', json('1.5')))]"}}}`, "")
		want := []string{"'asserts'", "'method'", "'@options.retryOn'", "'@options.nullIfNotFound'", "'properties.softDeletePolicy.on'",
			"'properties.note'", "'identity'", "'@options.onlyIfNotExists'", "'Full' is not an API version", "more than once", "{0:F2}"}
		for name, properties := range map[string]any{
			"validation": w.do("POST", deploymentID+"/validate", body).Body["properties"],
			"what-if":    w.do("POST", deploymentID+"/whatIf", body).Body["properties"],
			"result":     w.deploy(body, "Succeeded"),
		} {
			diagnostics, _ := template.Get(properties, "diagnostics").([]any)
			if w.contains(diagnostics, append(want, `"target":"resources.g"`, `"level":"Warning"`)...); len(diagnostics) != len(want) {
				w.t.Errorf("%s: got %d warnings, want %d: %v", name, len(diagnostics), len(want), diagnostics)
			}
		}
		w.whatIf(strings.Replace(body, `,"note":"n"`, "", 1), "NoChange:3") // a warning does not cause a write
	})
}

func TestMalformedOptions(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		for options, want := range map[string][2]string{
			`{onlyIfNotExists: ["later"]}`: {"NoChange", "takes no arguments"},
			`"text"`:                       {"Modify", "'@options'"},
		} {
			text := `{resources: [` + galleryResource("g", `tags: {a: "b"}, "@options": `+options) + `]}`
			w.contains(w.do("POST", deploymentID+"/whatIf", w.deployment("Incremental", text, "")).Body, want[:]...)
		}
	})
}

func TestWarningsAreLimitedAndHoldNoSecret(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		body := w.deployment("Incremental", `{parameters: {s: {type: "secureString"}}, resources: [`+
			galleryResource("[concat('new', copyIndex())]", `copy: {name: "g", count: 150},
				properties: {"[parameters('s')]": 1, "[concat('n', copyIndex())]": 1}`)+`]}`, `s: "hunter2"`)
		diagnostics, _ := template.Get(w.do("POST", deploymentID+"/whatIf", body).Body, "properties", "diagnostics").([]any)
		if w.contains(diagnostics, "further warnings"); len(diagnostics) != 101 || strings.Contains(fmt.Sprint(diagnostics), "hunter2") {
			w.t.Errorf("got %d warnings: %v", len(diagnostics), diagnostics)
		}
	})
}

func TestValidTemplatesGiveNoWarning(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.do("PUT", w.versions+"1.0.0", fromBase)
		exported := w.do("POST", groupID+"/exportTemplate", `{"resources":["*"],"options":"SkipAllParameterization"}`).Body["template"]
		for text, values := range map[string]string{"handwritten.json": "", template.Encode(exported): "",
			"main.json": `name: "b", images: [{name: "one"}], reader: "someone", lock: {level: "ReadOnly"}`} {
			result := w.do("POST", deploymentID+"/validate", w.deployment("Incremental", text, values))
			if diagnostics := template.Get(result.Body, "properties", "diagnostics"); diagnostics != nil {
				w.t.Errorf("%.100s: %v", text, diagnostics)
			}
		}
	})
}
