package template

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const secureParameters = `parameters: {s: {type: "secureString", defaultValue: "73914682"},
	j: {type: "secureString", defaultValue: '{"k73914682": [73914682]}'},
	o: {type: "secureObject", defaultValue: {k73914682: 73914682, at: "[resourceGroup().location]"}},
	mixed: {$ref: "#/definitions/mixed", defaultValue: {name: "plain", pin: {n: 73914682}}}},
	definitions: {mixed: {type: "object", properties: {name: {type: "string"}, pin: {$ref: "#/definitions/pin"}}},
		pin: {type: "secureObject"}},
	variables: {v: {name: "plain", key: "[parameters('s')]"}, keyed: {"[parameters('s')]": 1}}`

func TestWhatDerivesFromASecretIsHidden(t *testing.T) {
	for expression, want := range map[string]string{
		"string(createObject(parameters('s'), 1)), variables('keyed')":                `["***","***"]`,
		"json(parameters('j')), objectKeys(json(parameters('j')))[0]":                 `["***","***"]`,
		"int(parameters('s')), add(parameters('o').k73914682, 1)":                     `["***","***"]`,
		"first(parameters('s')), items(parameters('o'))[1].key":                       `["***","***"]`,
		"toObject(array(parameters('s')), lambda('k', lambdaVariables('k')))":         `["***"]`,
		"parameters('mixed'), union(variables('v'), createObject('b', 1))":            `[{"name":"plain","pin":"***"},{"b":1,"key":"***","name":"plain"}]`,
		"variables('v').name, if(empty(parameters('s')), 'none', 'some')":             `["plain","some"]`,
		"if(equals(concat('x', parameters('s')), concat('x7391', '4682')), 'y', 'n')": `["y"]`,
		"deployment().properties.template.parameters.o.defaultValue":                  `["***"]`,
	} {
		outputs, err := outputsOf(`{resources: [], ` + secureParameters + `, outputs: {o: {type: "array", value: "[createArray(` + expression + `)]"}}}`)
		if got := Encode(Get(outputs, "o", "value")); got != want {
			t.Errorf("%s = %s, %v; want %s", expression, got, err, want)
		}
	}
}

// A function gives the same result for a secret as for a plain value, and neither its result nor its error shows it.
func TestEveryFunctionTracksSecrets(t *testing.T) {
	samples := []any{"73914682", int64(2), []any{"73914682"}, Object{"73914682": "73914682"}}
	for name, f := range builtinFunctions() {
		for count := max(f.min, 1); count <= min(f.max, 2); count++ {
			for n := range len(samples) * len(samples) {
				run := func(wrap func(any) any) (result any, err error) {
					defer catch(&err)
					s := (&Template{session: &Session{functions: map[string]function{name: f, "parameters": contextFunctions()["parameters"]},
						parsed: map[string]*expression{}}, host: fixedHost{}, loaded: true}).root()
					s.arguments = &binding{"a", wrap(samples[n%len(samples)]), &binding{"b", wrap(samples[n/len(samples)]), nil}}
					return s.expand("[" + name + "(" + strings.Join([]string{"parameters('a')", "parameters('b')"}[:count], ",") + ")]"), nil
				}
				plain, plainErr := run(func(v any) any { return v })
				for _, wrap := range []func(any) any{conceal, func(v any) any {
					if array, ok := v.([]any); ok {
						return mapSlice(array, conceal)
					}
					return conceal(v)
				}} {
					hidden, err := run(wrap)
					if Encode(Reveal(hidden)) != Encode(plain) || (err == nil) != (plainErr == nil) {
						t.Errorf("%s: %s, %v for secrets; %s, %v for plain values", name, Encode(Reveal(hidden)), err, Encode(plain), plainErr)
					}
					if shown := fmt.Sprint(Encode(hidden), err); strings.Contains(shown, "73914682") {
						t.Errorf("%s shows %s", name, shown)
					}
				}
			}
		}
	}
}

func TestExportHasNoSecureLiterals(t *testing.T) {
	document, err := Parse([]byte(`{` + secureParameters + `, resources: [{condition: false, type: "Microsoft.Resources/deployments",
		properties: {parameters: {a: {value: "x73914682"}, b: {value: "[parameters('s')]"}, c: {value: "kept"}},
		template: {parameters: {a: {type: "secureString", defaultValue: "[concat('y', '73914682')]"},
			b: {type: "secureString"}, c: {type: "string"}}}}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := NewSession("", time.Time{}).Load(document, nil, Target{Subscription: "s", Group: "g"}, fixedHost{})
	if err != nil {
		t.Fatal(err)
	}
	got := Encode(loaded.Export())
	if strings.Contains(got, "73914682") || !strings.Contains(got, `"b":{"value":"[parameters('s')]"},"c":{"value":"kept"}`) {
		t.Errorf("exported %s", got)
	}
}
