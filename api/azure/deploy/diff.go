package deploy

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"loggia/api/azure/template"
)

// ChangeType says what happens to a resource or a property.
type ChangeType string

// The change types of ARM's what-if operation.
const (
	Create   ChangeType = "Create"
	Modify   ChangeType = "Modify"
	Delete   ChangeType = "Delete"
	NoChange ChangeType = "NoChange"
	Deploy   ChangeType = "Deploy" // written, with no known change
)

// Change is one entry of a what-if result.
type Change struct {
	ID      string           `json:"resourceId"`
	Type    ChangeType       `json:"changeType"`
	Before  Object           `json:"before,omitempty"`
	After   Object           `json:"after,omitempty"`
	Delta   []PropertyChange `json:"delta,omitempty"`
	Warning string           `json:"warning,omitempty"`
}

type PropertyChange struct {
	Path   string     `json:"path"`
	Type   ChangeType `json:"propertyChangeType"`
	Before any        `json:"before,omitempty"`
	After  any        `json:"after,omitempty"`
}

// diff compares two states of a resource. Empty objects and arrays equal absent ones.
func diff(at string, before, after any) (changes []PropertyChange) {
	oldObject, wasObject := before.(Object)
	newObject, isObject := after.(Object)
	oldArray, wasArray := before.([]any)
	newArray, isArray := after.([]any)
	switch {
	case at == "systemData" || at == "properties.provisioningState":
	case (wasObject || before == nil) && (isObject || after == nil):
		keys := slices.AppendSeq(slices.Collect(maps.Keys(oldObject)), maps.Keys(newObject))
		slices.Sort(keys)
		for _, key := range slices.Compact(keys) {
			changes = append(changes, diff(strings.TrimPrefix(at+"."+key, "."), oldObject[key], newObject[key])...)
		}
	case (wasArray || before == nil) && (isArray || after == nil) && len(oldArray) == len(newArray):
		for i := range oldArray {
			changes = append(changes, diff(fmt.Sprintf("%s[%d]", at, i), oldArray[i], newArray[i])...)
		}
	case before == nil:
		return []PropertyChange{{at, Create, nil, after}}
	case after == nil:
		return []PropertyChange{{at, Delete, before, nil}}
	case template.Encode(template.Reveal(before)) != template.Encode(template.Reveal(after)):
		return []PropertyChange{{at, Modify, before, after}}
	}
	return changes
}

// serverSetProperties are those of locks, roles and assignments that a PUT keeps if it omits them.
var serverSetProperties = []string{"scope", "principalType", "type", "createdOn", "createdBy", "updatedOn", "updatedBy"}

// spellingIn returns a property name in the letter case that an object uses for it.
func spellingIn(o Object, name string) string {
	for key := range o {
		if strings.EqualFold(key, name) {
			return key
		}
	}
	return name
}

// overlay estimates the result of a PUT for which there is no dry run.
func overlay(before Object, t *task) Object {
	after := Object{"id": t.ID, "name": path.Base(t.ID), "type": t.Type}
	maps.Copy(after, t.body)
	maps.Copy(after, before)
	old, _ := before["properties"].(Object)
	wanted, _ := t.body["properties"].(Object)
	properties := Object{}
	for name, value := range old {
		if value == "" || slices.Contains(serverSetProperties, name) {
			properties[name] = value
		}
	}
	for name, value := range wanted {
		if value != nil && value != "" {
			properties[spellingIn(old, name)] = value
		}
	}
	// These come back in canonical form.
	for _, name := range []string{"roleDefinitionId", "principalId", "level"} {
		if was := template.GetText(old, name); was != "" && strings.EqualFold(path.Base(was), path.Base(template.GetText(wanted, name))) {
			properties[name] = was
		}
	}
	after["properties"] = properties
	return after
}
