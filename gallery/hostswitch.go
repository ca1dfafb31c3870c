package gallery

import (
	"fmt"
	"strings"
)

// HostSwitchOperation is the operation of the events whose note is a HostSwitch.
const HostSwitchOperation = HostType + "/switch/action"

// The values of HostSwitch.From and HostSwitch.To that are not version numbers.
const (
	HeldNone    = "none"
	HeldUnknown = "unknown" // before the cluster's first record of the host, and after the host's deletion
)

// HostSwitch is a change of the current version of one name that a host follows.
type HostSwitch struct {
	Follow string `json:"follow"`
	Driver string `json:"driver,omitempty"`
	From   string `json:"from"`
	To     string `json:"to"`
}

// String returns the note of the switch's event. The format is stored and hashed, so it must not change.
func (s HostSwitch) String() string {
	return s.Follow + " from " + s.From + " to " + s.To + " (" + s.Driver + ")"
}

// Valid reports whether all fields are well-formed. They come from a host's report, which can hold any text.
func (s HostSwitch) Valid() bool {
	galleryName, image, selector := SplitFollow(s.Follow)
	_, badImage := ParseHostScope(galleryName + "/" + string(image))
	_, badSelector := ParseSelector(selector)
	return badImage == nil && badSelector == nil && HeldName(s.From) == s.From && HeldName(s.To) == s.To &&
		(s.Driver == "" || madeOf(s.Driver, MaxHostText, "-"))
}

// HeldName converts the current version in a host's report to a value of HostSwitch.From or HostSwitch.To.
func HeldName(current string) string {
	if current == "" || current == HeldNone {
		return HeldNone
	}
	if _, err := ParseVersion(current); err != nil {
		return HeldUnknown
	}
	return current
}

// ParseHostSwitch reads the note of a switch's event.
func ParseHostSwitch(note string) (HostSwitch, error) {
	if words := strings.Split(note, " "); len(words) == 6 {
		s := HostSwitch{Follow: words[0], From: words[2], To: words[4], Driver: strings.Trim(words[5], "()")}
		if s.Valid() && s.String() == note {
			return s, nil
		}
	}
	return HostSwitch{}, fmt.Errorf("%.100q does not describe a host's switch", note)
}
