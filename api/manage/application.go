package manage

import (
	"encoding/json"
	"net/http"

	"loggia/api/v1"
)

// GetAppActions includes the definition's custom actions, so that a role on the version is enough to install it.
func (h *Handler) GetAppActions(r *http.Request) (out v1.AppActions, err error) {
	ref, err := versionRef(r)
	if err != nil {
		return out, err
	}
	version, err := h.s.Galleries.Version(r.Context(), ref)
	if err != nil {
		return out, err
	}
	definition, err := h.s.Galleries.Image(r.Context(), ref.ImageRef)
	return v1.AppActions{OSType: string(definition.OSType),
		CustomActions: append(customActions(definition.Wire), customActions(version.Wire)...)}, err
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
