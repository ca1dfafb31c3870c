// Package failuretext separates the cause of a failure from its details in a message.
//
// A message holds its details in brackets. They can therefore still be told from the cause after the error has been
// wrapped, sent to another node or stored in the Raft log:
//
//	store is unavailable: connection refused [details: Get "https://s3.example.org/images/loggia.json": ...]
//
// Package failure builds such messages from errors. This package imports no network code, so that package state can use it.
package failuretext

import (
	"strings"

	"loggia/internal/lazyregexp"
)

const opening = " [details: "

// Join returns the message with a cause and its details.
func Join(cause, details string) string {
	if details == "" {
		return cause
	}
	if closingBracket(details+"]") != len(details) { // a stray bracket would end the details early, or never
		details = strings.NewReplacer("[", "(", "]", ")").Replace(details)
	}
	return cause + opening + details + "]"
}

// Cause returns a message without its details. The message may have been truncated within them.
func Cause(message string) string {
	var out strings.Builder
	for {
		before, details, found := strings.Cut(message, opening)
		out.WriteString(before)
		end := closingBracket(details)
		if !found || end < 0 {
			return out.String()
		}
		message = details[end+1:]
	}
}

// closingBracket returns the index of the first "]" that closes no "[" of the text, or -1.
func closingBracket(text string) int {
	depth := 0
	for i := range len(text) {
		switch {
		case text[i] == '[':
			depth++
		case text[i] == ']' && depth == 0:
			return i
		case text[i] == ']':
			depth--
		}
	}
	return -1
}

// locationPattern matches an absolute path, a URL, an ARN, a network address, or a message that goes on to name a host.
var locationPattern = lazyregexp.New(`(^|[\s"'(])/\S|://|\barn:|\b\d+(\.\d+){3}\b|` +
	`(\b[A-Za-z][\w.-]*|\]):\d{2,5}\b|\b(lookup|vault) \S|\bx509\b`)

// RecordedCause is like Cause, for a store or key provider error that is recorded in the cluster state. Release 0.7 and
// earlier recorded these errors without marking their details, so RecordedCause also cuts the message before the first
// clause that looks like a location.
func RecordedCause(message string) string {
	message = Cause(message)
	found := locationPattern().FindStringIndex(message)
	if found == nil {
		return message
	}
	if end := strings.LastIndex(message[:min(found[0]+1, len(message))], ": "); end > 0 {
		return message[:end]
	}
	return "an operator can see the cause with loggia doctor"
}
