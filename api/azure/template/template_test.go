package template

import (
	"encoding/binary"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

type fixedHost struct{}

func (fixedHost) ResourceGroup() (Object, error)    { return Object{"location": "north"}, nil }
func (fixedHost) Subscription() (Object, error)     { return Object{"tenantId": "t"}, nil }
func (fixedHost) Current(*Resource) (Object, error) { return nil, nil }
func (fixedHost) Role(string) (Object, error)       { return nil, nil }
func (fixedHost) Reference(r *Resource) (Object, error) {
	return Object{"properties": Object{"of": r.ID}}, nil
}

// outputsOf evaluates a whole template and returns its public outputs.
func outputsOf(text string) (Object, error) {
	document, err := Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	session := NewSession("seed", time.Date(2030, 2, 3, 4, 5, 6, 0, time.UTC))
	t, err := session.Load(document, nil, Target{Subscription: "s", Group: "g", Name: "d"}, fixedHost{})
	if err != nil {
		return nil, err
	}
	for _, r := range t.Resources {
		if _, err := r.Body(); err != nil && r.Deployed() {
			return nil, err
		}
	}
	outputs, err := t.Outputs()
	return session.Public(outputs), err
}

func withOutput(expression string) string {
	return `{resources: [], parameters: {key: {type: "secureString", defaultValue: "hunter2,x"}},
		outputs: {o: {type: "array", value: ` + Encode("[createArray("+expression+")]") + `}}}`
}

func readFile(t testing.TB, name string) string {
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestFunctionsAgreeWithBicep(t *testing.T) {
	got, err := outputsOf(readFile(t, "functions.json"))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range Get(parseJSON(readFile(t, "functions.expected.json")), "parameters").(Object) {
		if got, want := Encode(Get(got, name, "value")), Encode(Get(want, "value")); got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
}

var expressionResults = map[string]string{
	"dataUri('Hello'), dataUriToString('data:;base64,SGk='), dataUriToString('data:,a%20b')":       `["data:text/plain;charset=utf8;base64,SGVsbG8=","Hi","a b"]`,
	"pickZones('Microsoft.Compute', 'disks', 'north', 3), environment().name, deployer().tenantId": `[[],"Loggia","t"]`,
	"RESOURCEGROUP( ).Location, deployment()['name'], tenant().tenantId":                           `["north","d","t"]`,
	"resourceId('h', 'A.B/c/d', 'x', 'y')":                                                         `["/subscriptions/s/resourceGroups/h/providers/A.B/c/x/d/y"]`,
	"extensionResourceId(subscriptionResourceId('A/b', 'x'), 'C/d', 'y')":                          `["/subscriptions/s/providers/A/b/x/providers/C/d/y"]`,
	"reference('/x', '2020-01-01').of":                                                             `["/x"]`,
	"utcNow(), utcNow('yyyy.MM.dd'), equals(newGuid(), newGuid())":                                 `["20300203T040506Z","2030.02.03",false]`,
	"if(true(), 1, div(1, 0)), or(true(), fail('no')), tryGet(null(), 'a')":                        `[1,true,null]`,
	"base64(parameters('key')), split(parameters('key'), ',')[0], 'plain'":                         `["***","***","plain"]`,
	"string(createObject('k', parameters('key')))":                                                 `["***"]`,
}

func TestExpressions(t *testing.T) {
	for expression, want := range expressionResults {
		outputs, err := outputsOf(withOutput(expression))
		if got := Encode(Get(outputs, "o", "value")); got != want {
			t.Errorf("%s = %s, %v; want %s", expression, got, err, want)
		}
	}
}

func TestErrorsHaveAPathAndLimitsHold(t *testing.T) {
	resource := func(more string) string {
		return `{resources: [{type: "A.B/c", apiVersion: "2020-01-01", name: "n", ` + more + `}]}`
	}
	parameter := func(declaration string) string {
		return `{resources: [], definitions: {loop: {$ref: "#/definitions/loop"},
			pair: {type: "object", properties: {a: {type: "int", maxValue: 3}}, additionalProperties: false}},
			parameters: {p: {` + declaration + `}}}`
	}
	doubling := `v0: "x"`
	for i := range 40 {
		doubling += fmt.Sprintf(`, v%d: "[createArray(variables('v%d'), variables('v%[2]d'))]"`, i+1, i)
	}
	for _, c := range [][2]string{
		{"{a: [1,\n {b: oops}]}", "a[1].b: Invalid JSON at line 2"},
		{"{a:" + strings.Repeat("[", 1000), "nested more than 64"},
		{`{}`, "resources: A template must have resources"},
		{resource(`properties: {list: [0, "[nope()]"]}`), "resources[0].properties.list[1]: nope(): The function is unknown"},
		{resource(`name: "a/b"`), "resources[0].name: The name 'a/b' must have 1"},
		{resource(`name: ".."`), "resources[0].name: '..' does not give a valid"},
		{resource(`dependsOn: ["other"]`), "resources[0].dependsOn[0]: The resource 'other' is not declared"},
		{resource(`copy: {name: "c", count: 801}`), "resources[0].copy.count: The count is 801"},
		{resource(`copy: {name: "c", count: 2}`), "is also declared at resources[0]"},
		{resource(`copy: {name: "c", count: 800}, resources: [{condition: false}]`), "more than 800 resources"},
		{resource(`condition: "[reference('n').x]"`), "resources[0].condition: reference(): The function is not allowed"},
		{parameter(`type: "int"`), "parameters.p: A value of type int is required"},
		{parameter(`type: "int", defaultValue: "1"`), "parameters.p: Expected int, got string"},
		{parameter(`type: "string", defaultValue: "c", allowedValues: ["a"]`), `parameters.p: The value must be one of ["a"]`},
		{parameter(`$ref: "#/definitions/pair", defaultValue: {a: 4}`), "parameters.p.a: The value must be at most 3"},
		{parameter(`$ref: "#/definitions/pair", defaultValue: {a: 1, b: 1}`), "parameters.p.b: The type does not allow"},
		{parameter(`$ref: "#/definitions/loop"`), "more than 512 deep"},
		{parameter(`type: "int", defaultValue: "[parameters('P')]"`), "depends on itself"},
		{`{resources: [], variables: {` + doubling + `}}`, "larger than 4 MiB"},
		{withOutput("concat('a' 'b')"), "outputs.o.value: Expected ',' or ')' at character 25"},
		{withOutput(strings.Repeat("not(", 100)), "nested more than 64"},
		{withOutput("padLeft('', 9999999999)"), "larger than 4 MiB"},
		{withOutput("replace(padLeft('', 99999), ' ', padLeft('', 99999))"), "larger than 4 MiB"},
		{withOutput("map(range(0, 9999), lambda('i', padLeft('', 999999)))"), "process more than 128 MiB"},
		{resource(`Name: "m"`), "resources[0].name: The property is also given as 'Name'"},
		{withOutput("dataUriToString('text')"), "not valid as a data URI"},
		{withOutput("substring('abc', 1, 9223372036854775807)"), "outside the string"},
		{withOutput("mul(9223372036854775807, 2)"), "does not fit"},
	} {
		if _, err := outputsOf(c[0]); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.200s:\n got %v\nwant %s", c[0], err, c[1])
		}
	}
}

func TestEveryFunctionRefusesOrAcceptsAnyArguments(t *testing.T) {
	samples := []string{"null()", "-1", "''", "'a/b'", "createArray()", "createObject()"}
	s := (&Template{session: NewSession("", time.Time{}), host: fixedHost{}, loaded: true}).root().at("here")
	functions := builtinFunctions()
	var try func(name string, args ...string)
	try = func(name string, args ...string) {
		text := "[" + name + "(" + strings.Join(args, ",") + ")]"
		var err error
		func() {
			defer catch(&err)
			s.expand(text)
		}()
		if err != nil && !strings.Contains(err.Error(), "here: "+name+"()") {
			t.Errorf("%s: %v", text, err)
		}
		if len(args) < min(functions[name].max, 3) {
			for _, sample := range samples {
				try(name, append(args, sample)...)
			}
		}
	}
	for name := range functions {
		try(name)
	}
}

const savedOnWindows = "\ufeff// head\r\n{ /* c */ \"url\": \"http://x/*y*/\", text: 'a\r\n\"b\\u00e4', \"n\": [1, 2.5,], } // tail"

func TestParseAcceptsFilesAsSaved(t *testing.T) {
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(savedOnWindows)))
	for _, data := range [][]byte{[]byte(savedOnWindows), wide} {
		if got, err := Parse(data); Encode(got) != `{"n":[1,2.5],"text":"a\n\"bä","url":"http://x/*y*/"}` {
			t.Errorf("got %s, %v", Encode(got), err)
		}
	}
}

func FuzzTemplate(f *testing.F) {
	f.Add(savedOnWindows)
	f.Add(readFile(f, "functions.json"))
	for expression := range expressionResults {
		f.Add(withOutput(expression))
	}
	f.Fuzz(func(t *testing.T, text string) {
		document, err := Parse([]byte(text))
		if err != nil {
			return
		}
		if again, err := Parse([]byte(Encode(document))); !reflect.DeepEqual(document, again) {
			t.Fatalf("the document changes when it is stored: %v", err)
		}
		first, _ := outputsOf(text)
		if second, _ := outputsOf(text); !reflect.DeepEqual(first, second) {
			t.Fatal("two runs differ")
		}
	})
}
