package template

import (
	"maps"
	"strings"

	"loggia/api/azure/fault"
)

const (
	redacted   = "***"
	maxSecrets = 1 << 20 // bytes of secure strings and of the strings derived from them
	// secretWindow is the shortest part of a secret that is recognized in a message, which may quote only a part.
	secretWindow = 8
)

// markSecret records every string in a value as secret.
func (s scope) markSecret(value any) {
	session := s.session
	anyString(value, func(text string) bool {
		if text != "" && !session.secrets[text] {
			session.secrets[text] = true
			if session.secretBytes += len(text); session.secretBytes > maxSecrets {
				s.fail("The secure values and the strings built from them exceed %d MiB.", maxSecrets>>20)
			}
			for rest := text; len(rest) >= secretWindow; rest = rest[1:] {
				session.secretParts[windowAt(rest)] = true
			}
		}
		return false
	})
}

func (s *Session) holdsSecret(value any) bool {
	return len(s.secrets) > 0 && anyString(value, func(text string) bool { return s.secrets[text] })
}

func anyString(value any, match func(string) bool) bool {
	switch v := value.(type) {
	case string:
		return match(v)
	case []any:
		for _, element := range v {
			if anyString(element, match) {
				return true
			}
		}
	case Object:
		for _, element := range v {
			if anyString(element, match) {
				return true
			}
		}
	}
	return false
}

// Redact returns a copy of a value without the strings of secure parameters and the strings computed from them.
func (s *Session) Redact(value any) any {
	switch v := value.(type) {
	case string:
		if s.secrets[v] {
			return redacted
		}
	case []any:
		return mapSlice(v, s.Redact)
	case Object:
		out := make(Object, len(v))
		for key, element := range v {
			out[s.Redact(key).(string)] = s.Redact(element)
		}
		return out
	}
	return value
}

// RedactFault returns a copy of a fault that quotes no secret.
func (s *Session) RedactFault(f *fault.Fault) *fault.Fault {
	f = f.Shortened()
	return &fault.Fault{Code: f.Code, Message: s.RedactText(f.Message), Target: s.RedactText(f.Target),
		Details: mapSlice(f.Details, s.RedactFault)}
}

// RedactText removes secrets, and recognizable parts of them, from a message.
func (s *Session) RedactText(text string) string {
	hidden := make([]bool, len(text))
	for start := range len(text) {
		for end := start + 1; end <= min(start+secretWindow, len(text)); end++ {
			part := text[start:end]
			if s.secrets[part] || len(part) == secretWindow && s.secretParts[windowAt(part)] {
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
		if window[i] = text[i]; 'A' <= text[i] && text[i] <= 'Z' {
			window[i] += 'a' - 'A'
		}
	}
	return window
}

// Export returns the template as it was given, except for literal values of secure parameters.
func (t *Template) Export() Object {
	out := maps.Clone(t.document)
	for key, value := range out {
		if name := strings.ToLower(key); name == "parameters" || name == "resources" {
			out[key] = t.session.Redact(value)
		}
	}
	return out
}
