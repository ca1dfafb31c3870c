package cataloger

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/internal/printable"
	"loggia/node/data/catalog"
)

// settings has the encoded members of a catalog entry by their paths. It is built from the entry's JSON, so a member that
// is added to the format is compared without a change here.
type settings map[string]json.RawMessage

// settingsOf returns all members of an entry, except those that identify it, those that nodes derive from the replicas,
// and those that another kind of change covers.
func settingsOf(e catalog.Entry) settings {
	s := settings{}
	switch {
	case e.Gallery != nil:
		s.add("", e.Gallery)
	case e.Definition != nil:
		s.add("", e.Definition, "channels", "encryptedDomains")
		for _, c := range e.Definition.Channels {
			s.add("channels."+c.Name+".", c, "name", "versions", "regions", "requiredKey", "requiredChannel", "moved") // see judgeChannel
		}
	case e.Version != nil:
		s.add("", e.Version, "disks", "signatures", "revocation", "softDeleted")
		s.add("revocation.", e.Version.Revocation, "reason", "time") // see judgeRevocation
		for _, d := range e.Version.Disks {
			s.add(fmt.Sprintf("disks.%d.", d.LUN), d, "lun", "root", "size", "domain", "sha256", "stores")
		}
		for _, signed := range e.Version.Signatures {
			s[catalog.SignatureSetting+(&command.SignatureAdd{Bundle: signed.Bundle}).ID()] = encode(signed)
		}
	}
	for _, name := range []string{"subscription", "name", "created"} {
		delete(s, name)
	}
	return s
}

func (s settings) add(prefix string, object any, except ...string) {
	var members settings
	_ = json.Unmarshal(encode(object), &members) // it is an object or null
	for name, value := range members {
		if !slices.Contains(except, name) {
			s[prefix+name] = value
		}
	}
}

func encode(value any) json.RawMessage {
	text, _ := json.Marshal(value) // it was decoded from JSON, or validated by the cluster
	return text
}

// differences returns the settings of later that differ from those of own, ordered by name.
func differences(own, later settings) (out []v1.LaterSetting) {
	all := maps.Clone(own)
	maps.Copy(all, later)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !bytes.Equal(own[name], later[name]) {
			out = append(out, v1.LaterSetting{Name: name, Value: later[name]})
		}
	}
	return out
}

// maxShownValue is how many characters of a setting's value its description has.
const maxShownValue = 120

// describeSetting says how a setting of an entry was changed. It leaves out the values of tags and scripts, which can hold
// secrets.
func describeSetting(s v1.LaterSetting, e catalog.Entry) string {
	id, isSignature := strings.CutPrefix(s.Name, catalog.SignatureSetting)
	switch {
	case isSignature && s.Value == nil:
		return "signature " + id + " was removed"
	case isSignature:
		return "signature " + id + " was added"
	case s.Value == nil:
		return s.Name + " was cleared"
	case s.Name == "revocationUndone":
		return "it was revoked, and that was undone"
	case s.Name == "regions":
		return "its regions were set to " + describeRegions(e.Version)
	case s.Name == "tags", s.Name == "customActions", s.Name == "application", len(s.Value) > maxShownValue:
		return "its " + s.Name + " changed"
	}
	return s.Name + " was set to " + printable.Line(string(s.Value))
}

func describeRegions(v *catalog.Version) string {
	var names []string
	for _, r := range v.Regions {
		name := string(r.Name)
		if r.ExcludeFromLatest != nil {
			name += fmt.Sprintf(" (excludeFromLatest: %t)", *r.ExcludeFromLatest)
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}
