package respond

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"loggia/api/v1"
)

var (
	// internalField matches the names of fields that a person who fills in a form does not know.
	internalField = regexp.MustCompile(`^(properties(\.\w+(\[\d+\])?)+|[a-z][A-Za-z]*Seconds)$`)
	listIndex     = regexp.MustCompile(`\[(\d+)\]`)
	wordStart     = regexp.MustCompile(`([a-z])([A-Z])|([A-Z])([A-Z][a-z])`)
	commandKind   = regexp.MustCompile(`^[a-zA-Z]+(\.[a-zA-Z]+)+$`)
)

// InPlainWords rewords a message for people. It drops op if that is the name of a Raft command, and spells out the paths of
// fields. If that changes the message, the original becomes the error's Detail.
func InPlainWords(e v1.Error, op string) v1.Error {
	text := e.Message
	if rest, ok := strings.CutPrefix(text, op); ok && commandKind.MatchString(op) {
		text = strings.TrimLeft(rest, ": ")
	}
	if field := e.Target + ": "; e.Target != "" {
		text = strings.Replace(text, field+field, field, 1) // a list of faults repeats the first field
	}
	faults := strings.Split(text, "; ")
	for i, fault := range faults {
		parts := strings.Split(fault, ": ")
		for j, part := range parts[:len(parts)-1] {
			if internalField.MatchString(part) {
				parts[j] = fieldInWords(part)
			}
		}
		faults[i] = strings.Join(parts, ": ")
	}
	text = strings.Replace(strings.Join(faults, "; "),
		"set safetyProfile.allowDeletionOfReplicatedLocations to allow it", "allow the removal of replicas to go ahead", 1)
	if text != e.Message {
		e.Message, e.Detail = text, e.Message
	}
	return e
}

// fieldInWords turns "properties.publishingProfile.targetRegions[2].name" into "name of entry 3 of the target regions".
func fieldInWords(path string) string {
	segments := strings.Split(strings.TrimSuffix(path, "Seconds"), ".")
	var words []string
	for i := len(segments) - 1; i >= 0; i-- {
		name := listIndex.ReplaceAllString(segments[i], "")
		for wordStart.MatchString(name) { // the matches can overlap, as in hyperVGeneration
			name = wordStart.ReplaceAllString(name, "$1$3 $2$4")
		}
		name = strings.ToLower(name)
		if index := listIndex.FindStringSubmatch(segments[i]); index != nil {
			n, _ := strconv.Atoi(index[1]) // digits
			words = append(words, fmt.Sprintf("entry %d of the %s", n+1, name))
		} else if i == len(segments)-1 {
			words = append(words, name)
		}
	}
	return strings.Join(words, " of ")
}
