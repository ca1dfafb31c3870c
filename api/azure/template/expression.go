package template

import (
	"strconv"
	"strings"
)

// expression is a literal or a call, followed by property and index accesses.
type expression struct {
	literal  any
	function string // empty for a literal
	args     []*expression
	accesses []*expression
}

func isBracketed(text string) bool {
	return strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]")
}

// Escape returns the string that evaluates to a literal text.
func Escape(text string) string {
	if isBracketed(text) {
		return "[" + text
	}
	return text
}

type expressionParser struct {
	scope scope
	text  string
	pos   int
}

// parse reads the text of an expression, including its brackets.
func (s scope) parse(text string) *expression {
	if len(text) > maxExpression {
		s.fail("The expression is longer than %d bytes.", maxExpression)
	}
	if s.session.parsed[text] == nil {
		s.charge(len(text) * parsedSizeFactor)
		p := &expressionParser{scope: s, text: text[:len(text)-1], pos: 1}
		e := p.expression(0)
		p.skipSpace()
		if p.pos < len(p.text) {
			p.expected("the end of the expression")
		}
		s.session.parsed[text] = e
	}
	return s.session.parsed[text]
}

func (p *expressionParser) expected(what string) {
	p.scope.fail("Expected %s at character %d of the expression. Begin literal text with '[['.", what, p.pos+1)
}

func (p *expressionParser) skipSpace() {
	p.pos = len(p.text) - len(strings.TrimLeft(p.text[p.pos:], " \t\r\n"))
}

func (p *expressionParser) accept(token string) bool {
	p.skipSpace()
	found := strings.HasPrefix(p.text[p.pos:], token)
	if found {
		p.pos += len(token)
	}
	return found
}

func (p *expressionParser) require(token string) {
	if !p.accept(token) {
		p.expected("'" + token + "'")
	}
}

func isNameByte(c byte) bool {
	return c == '_' || c == '$' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

func (p *expressionParser) word() string {
	p.skipSpace()
	start := p.pos
	for p.pos < len(p.text) && (isNameByte(p.text[p.pos]) || p.text[p.pos] == '-') {
		p.pos++
	}
	if p.pos == start {
		p.expected("a name or a value")
	}
	return p.text[start:p.pos]
}

func (p *expressionParser) expression(depth int) *expression {
	if depth > maxDepth {
		p.scope.fail("The expression is nested more than %d deep.", maxDepth)
	}
	if p.accept("'") {
		return &expression{literal: p.quoted()}
	}

	e := &expression{function: p.word()}
	if n, err := strconv.ParseInt(e.function, 10, 64); err == nil {
		return &expression{literal: n}
	}
	if p.accept(".") {
		e.function += "." + p.word()
	}

	p.require("(")
	for !p.accept(")") {
		if len(e.args) > 0 && !p.accept(",") {
			p.expected("',' or ')'")
		}
		e.args = append(e.args, p.expression(depth+1))
	}

	for {
		switch {
		case p.accept("."):
			e.accesses = append(e.accesses, &expression{literal: p.word()})
		case p.accept("["):
			e.accesses = append(e.accesses, p.expression(depth+1))
			p.require("]")
		default:
			return e
		}
	}
}

func (p *expressionParser) quoted() string {
	for start := p.pos; p.pos < len(p.text); p.pos++ {
		if strings.HasPrefix(p.text[p.pos:], "''") {
			p.pos++
		} else if p.text[p.pos] == '\'' {
			p.pos++
			return strings.ReplaceAll(p.text[start:p.pos-1], "''", "'")
		}
	}
	p.expected("a closing quote")
	return ""
}
