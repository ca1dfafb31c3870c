package apitable

import (
	"loggia/api/authz"
	"loggia/api/v1"
	"loggia/gallery"
)

func (h Handlers) agents() []Route {
	return []Route{
		// The handler refuses every caller that is not a host.
		{Pattern: "POST /v1/agent/sync", ID: "syncAgent", Summary: "Report for a host, and wait for changes",
			Mode: Local, Action: gallery.HostType + "/sync/action", At: authz.ByHandler, NoChange: true,
			Handler: custom(h.SyncAgent, v1.AgentSync{}, v1.AgentSyncResult{})},
	}
}
