package manage

import (
	"encoding/json"
	"net/http"

	"loggia/api/v1"
)

// appActions includes the definition's custom actions, so that a role on the version is enough to install it.
func appActions(s VersionService) answer {
	return func(_ http.ResponseWriter, r *http.Request) (any, error) {
		ref, err := versionRef(r)
		if err != nil {
			return nil, err
		}
		version, err := s.Version(r.Context(), ref)
		if err != nil {
			return nil, err
		}
		definition, err := s.Image(r.Context(), ref.ImageRef)
		return v1.AppActions{OSType: string(definition.OSType),
			CustomActions: append(customActions(definition.Wire), customActions(version.Wire)...)}, err
	}
}

// customActions reads the stored ARM body of a definition or version.
func customActions(wire []byte) []v1.CustomAction {
	var body struct {
		Properties struct {
			CustomActions     []v1.CustomAction
			PublishingProfile struct{ CustomActions []v1.CustomAction }
		}
	}
	_ = json.Unmarshal(wire, &body) // validated when written, and absent for resources created through /v1
	return append(body.Properties.CustomActions, body.Properties.PublishingProfile.CustomActions...)
}
