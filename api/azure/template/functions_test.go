package template

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

// The expected values in expressions.jsonl are those of Microsoft's template engine 1.683.
func TestExpressionsAgreeWithAzure(t *testing.T) {
	for line := range strings.Lines(readFile(t, "expressions.jsonl")) {
		c := parseJSON(line)
		outputs, err := outputsOf(`{resources: [], outputs: {o: {type: "array", value: [` + Encode(Get(c, "expr")) + `]}}}`)
		var got, want any // decoded again, so that 1e3 equals 1000.0
		err = errors.Join(err, json.Unmarshal([]byte(Encode(Get(outputs, "o", "value"))), &got),
			json.Unmarshal([]byte(Encode([]any{Get(c, "want")})), &want))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s = %v, %v; want %v", Get(c, "expr"), got, err, want)
		}
	}
}

func TestFunctionResults(t *testing.T) {
	const nested, fromEnd = `json('[{"a":[1,2]},{"a":[3,4]}]')`, "createObject('value', %d, 'fromEnd', %t())"
	for _, c := range [][2]string{
		{"tryIndexFromEnd(" + nested + ", 2, 'a', " + fmt.Sprintf(fromEnd, 1, true) + ")", `[2]`},
		{"tryGet(" + nested + ", " + fmt.Sprintf(fromEnd, 1, false) + ", 'a', " + fmt.Sprintf(fromEnd, 2, true) + ")", `[3]`},
		{"tryGet(" + nested + ", " + fmt.Sprintf(fromEnd, 3, true) + "), tryIndexFromEnd(" + nested + ", 0)", `[null,null]`},
		{"indexFromEnd(split(parameters('key'), ','), 1), distinct(createArray(parameters('key')))", `["***","***"]`},
		{"tryGet(createObject('a', split(parameters('key'), ',')), 'a', " + fmt.Sprintf(fromEnd, 1, true) + ")", `["***"]`},
		{"groupBy(createArray('Ab', 'ac', 'bd'), lambda('x', first(lambdaVariables('x'))))", `[{"A":["Ab","ac"],"b":["bd"]}]`},
		{"objectKeys(createObject('a_b', 1, 'aB', 2))", `[["aB","a_b"]]`},
		{"sort(range(0, 6), lambda('a', 'b', greaterOrEquals(mod(lambdaVariables('a'), 2), mod(lambdaVariables('b'), 2))))", `[[1,3,5,0,2,4]]`},
		{"tenantResourceId('A.B/c/d', '', 'y')", `["/providers/A.B/c/y"]`},
		{"like('aXbYa', 'a*b*a'), like('a', 'a*a'), like('abc', 'a*x*c')", `[true,false,false]`},
		{`utcNow('y yyy %H HHH t z zz "d" ''\''d''')`, `["30 2030 4 04 A +0 +00 d 'd"]`},
		{"dateTimeAdd('2024-03-05T14:07:09.120Z', 'PT0S', 's.FFFF f F ff')", `["9.12 1 1 12"]`},
		{"utcNow('r'), utcNow('G')", `["Sun, 03 Feb 2030 04:05:06 GMT","02/03/2030 04:05:06"]`},
		{"dateTimeToEpoch('2024-01-15T10:20:30+02:00'), dateTimeFromEpoch(-1)", `[1705306830,"1969-12-31T23:59:59Z"]`},
		{"parseUri('HTTPS://Example.com:443')", `[{"host":"example.com","path":"/","port":null,"scheme":"https"}]`},
		{"buildUri(parseUri('https://[::1]:8443/a%2Fb?x=1'))", `["https://[::1]:8443/a%2Fb?x=1"]`},
		{"buildUri(createObject('scheme', 'http', 'host', 'h', 'port', 80, 'path', 'a b', 'query', 'x'))", `["http://h/a%20b?x"]`},
	} {
		outputs, err := outputsOf(withOutput(c[0]))
		if got := Encode(Get(outputs, "o", "value")); got != c[1] {
			t.Errorf("%s = %s, %v; want %s", c[0], got, err, c[1])
		}
	}
}

func TestFunctionErrors(t *testing.T) {
	for expression, want := range map[string]string{
		"indexFromEnd(createArray(1), 0)":                      "it must be 1 to the array's length, 1",
		"tryGet(createArray(1), createObject('fromEnd', 1))":   "must have a value",
		"distinct(createObject())":                             "Expected array",
		"dateTimeToEpoch('soon')":                              "'soon' is not a date",
		"dateTimeToEpoch(parameters('key'))":                   "'***' is not a date",
		"dateTimeFromEpoch(1705314030000)":                     "outside the years 1 to 9999",
		"utcNow('ffffffff')":                                   "at most 7 decimal places",
		"parseUri('/a')":                                       "absolute URI",
		"buildUri(createObject('host', 'h'))":                  "Give a scheme and a host",
		"buildUri(createObject('scheme', 's', 'host', 'a/b'))": "Give a scheme and a host",
		"buildUri(createObject('fragment', 'f'))":              "'fragment' is not a component",
		"roleDefinitions('Nobody')":                            "No role is named 'Nobody'",
		"target('full')":                                       "only in the body of a resource",
		"cidrHost('10.0.0.0/8', 1)":                            "unknown or not supported",
	} {
		if _, err := outputsOf(withOutput(expression)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", expression, err, want)
		}
	}
}

func TestDatesAreReadAsUTCNowWritesThem(t *testing.T) {
	for _, format := range strings.Fields("d D f F g G o r s u U") {
		outputs, err := outputsOf(withOutput("dateTimeAdd(utcNow('" + format + "'), 'P1D', 'yyyyMMdd')"))
		if got := Encode(Get(outputs, "o", "value")); got != `["20300204"]` {
			t.Errorf("%s: got %s, %v", format, got, err)
		}
	}
}

func TestAnyType(t *testing.T) {
	text := func(parameter string) string {
		return `{languageVersion: "2.0", resources: {}, definitions: {t: {}}, parameters: {p: ` + parameter + `},
			outputs: {o: {value: "[parameters('p')]"}}}`
	}
	for parameter, want := range map[string]string{
		`{defaultValue: 3}`:                           `{"type":"Int","value":3}`,
		`{$ref: "#/definitions/t", defaultValue: []}`: `{"type":"Array","value":[]}`,
		`{nullable: true}`:                            `{"type":"Object","value":null}`,
		`{type: "secureString", defaultValue: "pin"}`: `{"type":"String","value":"***"}`,
		`{}`:                                    "parameters.p: A value is required",
		`{defaultValue: 3, allowedValues: [1]}`: "must be one of",
	} {
		outputs, err := outputsOf(text(parameter))
		if got := fmt.Sprint(Encode(outputs["o"]), err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", parameter, got, want)
		}
	}
	for given, want := range map[string]any{"text": "text", "3": int64(3), `"3"`: "3"} {
		if got, err := ParameterValue(parseJSON(text(`{}`)).(Object), "p", given); got != want {
			t.Errorf("-p p=%s: got %#v, %v", given, got, err)
		}
	}
}

func FuzzDatesAndURIs(f *testing.F) {
	for _, seed := range []string{`yyyy-MM-dd'T'HH:mm:ss.FFF%K"\""\`, "01/15/2024 10:20 PM", "https://[::1]:8443/a%2Fb?x=1", "a*b*"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s := (&Template{session: NewSession("", time.Time{})}).root()
		for _, call := range []func(){
			func() { formatTime(s, time.Time{}, []any{text}, "") },
			func() { parseTime(s, text) },
			func() { buildURI(s, []any{parseURI(s, []any{text})}) },
		} {
			func() {
				defer catch(new(error))
				call()
			}()
		}
		if like(s, []any{text, text}) != true {
			t.Errorf("%q is not like itself", text)
		}
	})
}
