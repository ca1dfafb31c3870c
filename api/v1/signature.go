package v1

import (
	"encoding/json"
	"fmt"
	"time"

	"loggia/internal/signature"
)

// Signature is a Sigstore bundle that is attached to a version. A request sets only Bundle and SignedAs.
type Signature struct {
	ID        string          `json:"id,omitempty"`
	SignedAs  string          `json:"signedAs,omitempty"` // GALLERY/IMAGE in the statement, if it is not the version's own
	Key       string          `json:"key,omitempty"`      // the key's id according to the bundle; not verified
	Bundle    json.RawMessage `json:"bundle"`
	Created   time.Time       `json:"created,omitzero"`
	CreatedBy string          `json:"createdBy,omitempty"` // absent for a shared gallery

	// CommunityName is set in the response to an attachment, if the gallery has a public name. Its readers need a
	// signature with the SignedAs community:NAME/IMAGE.
	CommunityName string `json:"communityName,omitempty"`
}

// Statement returns the text that a signature of the version covers. image is the GALLERY/IMAGE to name in it.
// actions are an application's custom actions, from AppActions.
func (v Version) Statement(image string, actions []CustomAction) ([]byte, error) {
	if len(v.Imports) > 0 {
		return nil, fmt.Errorf("the disks of version %s have not been imported; see loggia status", v.Name)
	}
	s := signature.Statement{Name: image + "/" + v.Name}
	for _, d := range v.Disks {
		s.Disks = append(s.Disks, signature.Disk{LUN: d.LUN, Size: d.Size, Root: d.Root})
	}
	if a := v.App; a != nil {
		s.App = &signature.App{
			Install:     a.Install,
			Update:      a.Update,
			Remove:      a.Remove,
			PackageFile: a.PackageFile,
			ConfigFile:  a.ConfigFile,
			Rerun:       a.RerunAfterReboot,
		}
		for _, custom := range actions {
			action := signature.Action{Name: custom.Name, Script: custom.Script}
			for _, p := range custom.Parameters {
				action.Parameters = append(action.Parameters,
					signature.Parameter{Name: p.Name, Default: p.DefaultValue, Required: p.Required})
			}
			s.App.Actions = append(s.App.Actions, action)
		}
	}
	return s.Bytes()
}
