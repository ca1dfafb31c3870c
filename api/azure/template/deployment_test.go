package template

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/api/azure/fault"
)

var (
	inGroup        = Target{Subscription: "s", Group: "g", Name: "d", Mode: "Incremental"}
	inSubscription = Target{Subscription: "s", Name: "d", Mode: "Incremental", Location: "north"}
)

// load binds a template to parameters. In both texts, THING and MODULE stand for a type and its api-version.
func load(s *Session, target Target, text, parameters string) (*Template, error) {
	types := strings.NewReplacer("THING", `type: "A.B/c", apiVersion: "2020-01-01"`,
		"MODULE", `type: "Microsoft.Resources/deployments", apiVersion: "2022-09-01"`)
	document, err := Parse([]byte(types.Replace(text)))
	if err != nil {
		return nil, err
	}
	given, err := Parse([]byte("{" + parameters + "}"))
	if err != nil {
		return nil, err
	}
	return s.Load(document, given, target, fixedHost{})
}

// deploy evaluates a template and its nested templates. It returns a line for each written resource and for the outputs.
func deploy(target Target, text, parameters string) (string, error) {
	session := NewSession("seed", time.Time{})
	var lines []string
	var walk func(*Template, error) error
	walk = func(t *Template, err error) error {
		if err != nil {
			return err
		}
		for _, r := range t.Resources {
			switch {
			case !r.Deployed():
			case r.IsDeployment():
				if err := walk(r.Nested(fixedHost{})); err != nil {
					return err
				}
			default:
				body, err := r.Body()
				if err != nil {
					return err
				}
				line := strings.TrimPrefix(r.ID, inGroup.GroupID()+"/providers/A.B/")
				if len(body) > 0 {
					line += " " + Encode(body)
				}
				for _, other := range r.DependsOn {
					line += " after " + other.Name
				}
				lines = append(lines, line)
			}
		}
		outputs, err := t.Outputs()
		if len(outputs) > 0 {
			lines = append(lines, Encode(session.Public(outputs)))
		}
		return err
	}
	err := walk(load(session, target, text, parameters))
	return strings.Join(lines, "\n"), err
}

func TestDeployments(t *testing.T) {
	module := func(options string) string {
		return `{variables: {v: "parent"}, resources: [{MODULE, name: "m", properties: {` + options + `
			template: {variables: {v: "module"}, resources: [{THING, name: "[variables('v')]"}]}}}]}`
	}
	for name, c := range map[string]struct{ text, parameters, want string }{
		"a given parameter replaces the default": {
			`{parameters: {a: {type: "string", defaultValue: "x"}, b: {type: "string", defaultValue: "[parameters('a')]"}},
			resources: [{THING, name: "[parameters('b')]", Location: "north", comments: "not sent"}]}`,
			`A: {value: "y"}`, `c/y {"location":"north"}`},
		"a child waits for its parent": {
			text: `{resources: [{THING, name: "p", resources: [{type: "d", apiVersion: "2020-01-01", name: "q"}]}]}`,
			want: "c/p\nc/p/d/q after p"},
		"an extension waits for its scope": {
			text: `{resources: [{THING, name: "p"}, {type: "E.F/g", apiVersion: "2020-01-01", name: "x", scope: "A.B/c/p"}]}`,
			want: "c/p\nc/p/providers/E.F/g/x after p"},
		"a serial loop runs in batches": {
			text: `{resources: [{THING, name: "[concat('n', copyIndex(1))]", copy: {name: "l", count: 3, mode: "serial", batchSize: 2}},
				{THING, name: "last", dependsOn: ["l"]}]}`,
			want: "c/n1\nc/n2\nc/n3 after n1 after n2\nc/last after n1 after n2 after n3"},
		"skipped and existing resources are not written": {
			text: `{resources: {old: {THING, name: "o", existing: true}, off: {THING, name: "", condition: false},
				new: {THING, name: "n", properties: {base: "[last(split(reference('old').of, '/'))]"}}}}`,
			want: `c/n {"properties":{"base":"o"}}`},
		"loops in variables, properties and outputs": {
			text: `{variables: {copy: [{name: "v", count: 2, input: "[mul(copyIndex('v'), 10)]"}]},
				resources: [{THING, name: "n", properties: {copy: [{name: "p", count: 2, input: "[variables('v')[copyIndex('p')]]"}]}}],
				outputs: {o: {type: "array", copy: {count: 2, input: "[copyIndex(5)]"}}, off: {type: "int", condition: false}}}`,
			want: `c/n {"properties":{"p":[0,10]}}` + "\n" + `{"o":{"type":"Array","value":[5,6]}}`},
		"a user function": {
			text: `{functions: [{namespace: "my", members: {twice: {parameters: [{name: "s", type: "string"}],
				output: {type: "string", value: "[concat(parameters('s'), parameters('s'))]"}}}}],
				resources: [{THING, name: "[my.twice('ab')]"}]}`,
			want: "c/abab"},
		"a module has its parent's scope by default": {text: module(""), want: "c/parent"},
		"a module with inner scope":                  {text: module(`expressionEvaluationOptions: {scope: "Inner"},`), want: "c/module"},
		"a secret stays secret in a module": {
			`{parameters: {key: {type: "secureString"}}, resources: [{MODULE, name: "m", properties: {
				expressionEvaluationOptions: {scope: "inner"}, parameters: {plain: {value: "[parameters('key')]"}},
				template: {parameters: {plain: {type: "string"}}, resources: [],
					outputs: {o: {type: "string", value: "[toUpper(parameters('plain'))]"}}}}}]}`,
			`key: {value: "hunter2"}`, `{"o":{"type":"String","value":"***"}}`},
	} {
		if got, err := deploy(inGroup, c.text, c.parameters); err != nil || got != c.want {
			t.Errorf("%s: %v\n got %s\nwant %s", name, err, got, c.want)
		}
	}
}

func TestSubscriptionDeploymentFillsTheGroupThatItCreates(t *testing.T) {
	got, err := deploy(inSubscription, `{resources: [
		{type: "Microsoft.Resources/resourceGroups", apiVersion: "2022-09-01", name: "g", location: "[deployment().location]"},
		{MODULE, name: "m", resourceGroup: "g", properties: {template: {resources: [{THING, name: "n"}]}}}]}`, "")
	if want := `/subscriptions/s/resourceGroups/g {"location":"north"}` + "\nc/n"; err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

func TestRefusedDeployments(t *testing.T) {
	module := func(properties string) string {
		return `{resources: [{MODULE, name: "m", properties: {` + properties + `}}]}`
	}
	deep := `{resources: []}`
	for range 9 {
		deep = module("template: " + deep)
	}
	const secure = `{parameters: {key: {type: "secureString", defaultValue: "hunter2"}}, `
	for _, c := range []struct {
		target                 Target
		text, parameters, want string
	}{
		{inGroup, `{parameters: {a: {type: "int"}}}`, `b: {value: 1}`, "parameters.b: The template has no such parameter. It has: a."},
		{inGroup, `{parameters: {a: {type: "int"}}}`, `a: {reference: {}}`, "Key Vault references are not supported"},
		{inGroup, `{variables: {a: 1, A: 2}}`, "", "declared twice"},
		{inGroup, `{$schema: "tenantDeploymentTemplate.json"}`, "", "Only templates for a resource group or a subscription"},
		{inGroup, `{$schema: "subscriptionDeploymentTemplate.json"}`, "", "the target is a resource group"},
		{inGroup, module(`templateLink: {}`), "", "Linked templates"},
		{inGroup, module(`mode: "Complete"`), "", "properties.mode: A nested deployment must be Incremental"},
		{inGroup, module(`template: {resources: [{THING}]}`), "", "resources[0].properties.template.resources[0].name: The property is required"},
		{inGroup, deep, "", "nested more than 8 deep"},
		{inGroup, secure + `resources: [{THING, name: "[parameters('key')]"}]}`, "", "resource ids are logged"},
		{inGroup, `{resources: [{type: "Microsoft.Resources/resourceGroups", apiVersion: "1", name: "h"}]}`, "", "only by a deployment at subscription scope"},
		{inSubscription, `{resources: [{type: "Microsoft.Compute/galleries", apiVersion: "1", name: "h"}]}`, "", "must be in a resource group"},
		{inSubscription, `{variables: {v: "[resourceGroup()]"}}`, "", "not available at subscription scope"},
	} {
		_, err := deploy(c.target, c.text, c.parameters)
		if got := fmt.Sprint(err); !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%.200s:\n got %s\nwant %s", c.text, got, c.want)
		}
	}
}

func TestDeclaredTypes(t *testing.T) {
	const (
		tuple = `type: "array", prefixItems: [{type: "int"}, {type: "string", minLength: 2}], items: false`
		union = `type: "object", discriminator: {propertyName: "kind", mapping: {
			disk: {type: "object", properties: {size: {type: "int", minValue: 1}, note: {type: "string", nullable: true}}}}}`
	)
	for _, c := range []struct{ declaration, value, fault string }{
		{tuple, `[1, "ab"]`, ""},
		{tuple, `[1]`, "parameters.p: The length must be at least 2"},
		{tuple, `[1, "a"]`, "parameters.p[1]: The length must be at least 2"},
		{tuple, `[1, "ab", 3]`, "parameters.p[2]: The type does not allow"},
		{union, `{kind: "disk", size: 1}`, ""},
		{union, `{kind: "disk"}`, "parameters.p.size: A value of type int is required"},
		{union, `{kind: "disk", size: 0}`, "parameters.p.size: The value must be at least 1"},
		{union, `{kind: "tape"}`, `parameters.p.kind: The value must be one of ["disk"]`},
		{`type: "array", allowedValues: ["a", "b"]`, `["B", "a"]`, ""},
		{`type: "array", allowedValues: ["a", "b"]`, `["a", "c"]`, "must be one of"},
		{`type: "float"`, `1`, "The type must be string"},
		{`$ref: "#/definitions/none"`, `1`, "is not defined"},
	} {
		_, err := deploy(inGroup, `{resources: [], parameters: {p: {`+c.declaration+`}}}`, `p: {value: `+c.value+`}`)
		if (err == nil) != (c.fault == "") || !strings.Contains(fmt.Sprint(err), c.fault) {
			t.Errorf("%s as {%s}: got %v, want %q", c.value, c.declaration, err, c.fault)
		}
	}
}

func TestParameterValueFollowsTheDeclaredType(t *testing.T) {
	document, err := Parse([]byte(`{definitions: {key: {type: "secureString"}},
		parameters: {key: {$ref: "#/definitions/key"}, n: {type: "int"}, list: {type: "array"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range [][3]string{
		{"key", "12", `"12"`},
		{"N", "12", "12"},
		{"list", `["a"]`, `["a"]`},
		{"n", "twelve", "parameters.n: Expected a JSON value of type int."},
		{"other", "1", "parameters.other: The template has no such parameter."},
	} {
		value, err := ParameterValue(document, c[0], c[1])
		if err == nil && Encode(value) != c[2] || err != nil && !strings.HasSuffix(err.Error(), c[2]) {
			t.Errorf("%s=%s: got %s, %v; want %s", c[0], c[1], Encode(value), err, c[2])
		}
	}
}

func TestFaultsOfResourcesQuoteNoSecret(t *testing.T) {
	session := NewSession("", time.Time{})
	loaded, err := load(session, inGroup, `{parameters: {key: {type: "secureString"}, pins: {type: "secureObject"}},
		resources: [{THING, name: "n", tags: "[parameters('pins')]", properties: {key: "[parameters('key')]"}}]}`,
		`key: {value: "correct-horse-battery"}, pins: {value: {door: 4711}}`)
	if err != nil {
		t.Fatal(err)
	}
	body, err := loaded.Resources[0].Body()
	if want := `{"properties":{"key":"correct-horse-battery"},"tags":{"door":4711}}`; err != nil || Encode(body) != want {
		t.Fatalf("the resource gets %s, %v; want %s", Encode(body), err, want)
	}
	got := session.RedactFault(&fault.Fault{Code: "Invalid", Message: "'CORRECT-HORSE...' is too long", Target: "tags.door",
		Details: []*fault.Fault{{Message: "4711 is not a string"}}})
	if got.Code != "Invalid" || got.Message != "'***...' is too long" || got.Target != "tags.***" || got.Details[0].Message != "*** is not a string" {
		t.Errorf("got %+v with %+v", *got, *got.Details[0])
	}
}

func TestRefusedReservationEndsTheEvaluation(t *testing.T) {
	session, refused := NewSession("", time.Time{}), errors.New("no memory")
	session.Reserve = func(bytes int) error {
		if bytes > 50_000 {
			return refused
		}
		return nil
	}
	_, err := load(session, inGroup, `{resources: [], variables: {v: "[padLeft('', 99999)]"}}`, "")
	if !errors.Is(err, refused) || session.Work() <= 50_000 {
		t.Errorf("got %v after %d bytes", err, session.Work())
	}
}
