package template

import (
	"strings"

	"loggia/api/azure/fault"
)

const (
	redacted   = "***"
	maxSecrets = 1 << 20 // bytes of secure strings and of the strings derived from them
	// secretWindow is the shortest part of a secret that is recognized in a message, which may quote only a part.
	secretWindow = 8
)

// remember records the text of the secrets in a value. Tracking ends where a secret leaves the template, so the text is
// needed to recognize it in what a resource returns, such as an error that quotes it.
func (s scope) remember(value any, inSecret bool) {
	switch v := value.(type) {
	case secret:
		s.remember(v.value, true)
	case []any:
		for _, element := range v {
			s.remember(element, inSecret)
		}
	case Object:
		for _, member := range v {
			s.remember(member, inSecret)
		}
	case string:
		if inSecret {
			s.rememberText(v, true)
		}
	}
}

// rememberBody is remember for the body of a request. Errors can also quote its secret keys and numbers.
func (s scope) rememberBody(value any, inSecret bool) {
	inSecret = inSecret || isSecret(value)
	switch v := unwrap(value).(type) {
	case nil, bool:
	case []any:
		for _, element := range v {
			s.rememberBody(element, inSecret)
		}
	case Object:
		for key, member := range v {
			s.rememberBody(member, inSecret)
			if inSecret {
				s.rememberText(key, false)
			}
		}
	default:
		if inSecret {
			s.rememberText(toText(v), typeName(v) == "string")
		}
	}
}

func (s scope) rememberText(text string, hideEqualValues bool) {
	session := s.session
	hidden, known := session.secrets[text]
	if text == "" {
		return
	}
	session.secrets[text] = hidden || hideEqualValues
	if known {
		return
	}
	session.secretBytes += len(text)
	if session.secretBytes > maxSecrets {
		s.fail("The secure values and the strings built from them exceed %d MiB.", maxSecrets>>20)
	}
	s.charge(len(text) * elementCost)
	for rest := text; len(rest) >= secretWindow; rest = rest[1:] {
		session.secretParts[windowAt(rest)] = true
	}
}

// Redact returns a copy of a value without its secrets, and without strings that equal the text of a known secret.
func (s *Session) Redact(value any) any {
	if text, _ := value.(string); isSecret(value) || s.secrets[text] {
		return redacted
	}
	object, ok := value.(Object)
	if !ok {
		return mapMembers(value, s.Redact)
	}
	out := make(Object, len(object))
	for key, member := range object {
		out[s.Redact(key).(string)] = s.Redact(member)
	}
	return out
}

// RedactFault returns a copy of a fault that quotes no secret.
func (s *Session) RedactFault(f *fault.Fault) *fault.Fault {
	f = f.Shortened()
	return &fault.Fault{
		Code:    f.Code,
		Message: s.RedactText(f.Message),
		Target:  s.RedactText(f.Target),
		Details: mapSlice(f.Details, s.RedactFault),
	}
}

// RedactText removes secrets, and recognizable parts of them, from a message.
func (s *Session) RedactText(text string) string {
	hidden := make([]bool, len(text))
	for start := range len(text) {
		for end := start + 1; end <= min(start+secretWindow, len(text)); end++ {
			part := text[start:end]
			if _, known := s.secrets[part]; known || len(part) == secretWindow && s.secretParts[windowAt(part)] {
				for i := start; i < end; i++ {
					hidden[i] = true
				}
			}
		}
	}
	var b strings.Builder
	for i := range len(text) {
		if !hidden[i] {
			b.WriteByte(text[i])
		} else if i == 0 || !hidden[i-1] {
			b.WriteString(redacted)
		}
	}
	return strings.ToValidUTF8(b.String(), "")
}

func windowAt(text string) (window [secretWindow]byte) {
	for i := range window {
		window[i] = text[i]
		if 'A' <= text[i] && text[i] <= 'Z' {
			window[i] += 'a' - 'A'
		}
	}
	return window
}
