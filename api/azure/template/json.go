package template

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"loggia/api/azure/fault"
	"loggia/internal/textinput"
)

// Parse reads a JSON object in the dialect of templates. It accepts comments, trailing commas, unquoted keys, single
// quotes, line breaks in strings, byte order marks and UTF-16. Errors give a position and never quote the input.
func Parse(data []byte) (document Object, err error) {
	defer catch(&err)
	document, ok := parseJSON(string(textinput.Decode(data))).(Object)
	if !ok {
		return nil, fault.New(fault.InvalidRequestContent, "The document must be a JSON object.")
	}
	return document, nil
}

type jsonParser struct {
	text string
	pos  int
	path []string
}

func parseJSON(text string) any {
	p := &jsonParser{text: text}
	value := p.value()
	p.skipSpace()
	if p.pos < len(text) {
		p.fail("unexpected text after the value")
	}
	return value
}

func (p *jsonParser) fail(reason string) {
	read := p.text[:p.pos]
	line := strings.Count(read, "\n") + 1
	column := len(read) - strings.LastIndexByte(read, '\n')
	throw(fault.At(fault.InvalidRequestContent, strings.TrimPrefix(strings.Join(p.path, ""), "."),
		"Invalid JSON at line %d, column %d: %s.", line, column, reason))
}

func (p *jsonParser) skipSpace() {
	for {
		rest := strings.TrimLeftFunc(p.text[p.pos:], func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' })
		p.pos = len(p.text) - len(rest)
		switch {
		case strings.HasPrefix(rest, "//"):
			_, rest, _ = strings.Cut(rest, "\n")
		case strings.HasPrefix(rest, "/*"):
			var closed bool
			_, rest, closed = strings.Cut(rest[2:], "*/")
			if !closed {
				p.fail("the comment is not closed")
			}
		default:
			return
		}
		p.pos = len(p.text) - len(rest)
	}
}

func (p *jsonParser) accept(c byte) bool {
	p.skipSpace()
	if p.pos < len(p.text) && p.text[p.pos] == c {
		p.pos++
		return true
	}
	return false
}

func (p *jsonParser) value() any {
	switch {
	case p.accept('{'):
		object := Object{}
		p.sequence('}', func() {
			key := p.key()
			object[key] = p.child("." + key)
		})
		return object
	case p.accept('['):
		array := []any{}
		p.sequence(']', func() { array = append(array, p.child(fmt.Sprintf("[%d]", len(array)))) })
		return array
	case p.accept('"'), p.accept('\''):
		return p.quoted()
	}

	word := p.word()
	switch {
	case word == "null":
		return nil
	case word == "true", word == "false":
		return word == "true"
	case !json.Valid([]byte(word)):
		p.fail("expected a value")
	}
	if n, err := strconv.ParseInt(word, 10, 64); err == nil {
		return n
	}
	return json.Number(word)
}

func (p *jsonParser) child(step string) any {
	p.path = append(p.path, step)
	if len(p.path) > maxDepth {
		p.fail(fmt.Sprintf("nested more than %d deep", maxDepth))
	}
	value := p.value()
	p.path = p.path[:len(p.path)-1]
	return value
}

func (p *jsonParser) sequence(end byte, element func()) {
	for !p.accept(end) {
		element()
		if p.accept(end) {
			return
		}
		if !p.accept(',') {
			p.fail(fmt.Sprintf("expected ',' or '%c'", end))
		}
	}
}

func (p *jsonParser) key() (key string) {
	if p.accept('"') || p.accept('\'') {
		key = p.quoted()
	} else {
		key = p.word()
		if key == "" {
			p.fail("expected a property name")
		}
	}
	if !p.accept(':') {
		p.fail("expected ':'")
	}
	return key
}

func (p *jsonParser) word() string {
	start := p.pos
	for p.pos < len(p.text) && (isNameByte(p.text[p.pos]) || strings.IndexByte("+-.", p.text[p.pos]) >= 0) {
		p.pos++
	}
	return p.text[start:p.pos]
}

// quoted reads the string whose opening quote was just accepted. It rewrites it as strict JSON to decode the escapes.
func (p *jsonParser) quoted() (value string) {
	quote := p.text[p.pos-1]
	strict := []byte{'"'}
	for i := p.pos; i < len(p.text); i++ {
		switch c := p.text[i]; {
		case c == quote:
			if !utf8.Valid(strict) || json.Unmarshal(append(strict, '"'), &value) != nil {
				p.fail("the string has an invalid escape or is not UTF-8")
			}
			p.pos = i + 1
			return value
		case c == '\\' && i+1 < len(p.text):
			i++
			if p.text[i] != '\'' {
				strict = append(strict, c)
			}
			strict = append(strict, p.text[i])
		case strings.HasPrefix(p.text[i:], "\r\n"): // the file's line endings must not change a value
		case c < ' ' || c == '"':
			strict = fmt.Appendf(strict, `\u%04x`, c)
		default:
			strict = append(strict, c)
		}
	}
	p.fail("the string is not closed")
	return ""
}

// Encode returns a value as compact JSON with sorted keys.
func Encode(value any) string {
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // cannot fail for a value
	return strings.TrimSuffix(b.String(), "\n")
}
