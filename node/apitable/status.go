package apitable

import (
	"loggia/api/authz"
	"loggia/api/v1"
)

func (h Handlers) status() []Route {
	return []Route{
		{Pattern: "GET /metrics", ID: "getMetrics", Summary: "Get Prometheus metrics",
			Mode: Local, Action: statusType + "/read", At: authz.Root, Handler: custom(h.Metrics, nil, nil)},
		{Pattern: "GET /v1/status", ID: "getStatus", Summary: "Get the cluster's status",
			Mode: Local, Action: statusType + "/read", At: authz.Root,
			Params:  "status.versions gallery image region status.state status.limit status.after status.problems",
			Handler: custom(h.Status.GetStatus, nil, v1.Status{})},
		{Pattern: "GET /v1/events", ID: "watchEvents", Summary: "Stream version changes",
			Mode: Local, Action: statusType + "/read", At: authz.VersionOrRoot,
			Params: "version subscription", Handler: custom(h.Status.WatchEvents, nil, events)},
		// Checked for each event.
		{Pattern: "GET /v1/activity", ID: "listActivity", Summary: "Query the activity log",
			Mode: Read, Action: "Microsoft.Insights/eventtypes/values/read", At: authz.ByHandler,
			Params:  "scope caller status category provider correlationId since until limit before after",
			Handler: jsonOut(h.Manage.ListActivity)},
		{Pattern: "POST /v1/activity/verify", ID: "verifyActivity", Summary: "Verify this node's activity log",
			Mode: Read, Action: "Loggia.Cluster/activity/verify/action", At: authz.Root,
			Handler: jsonOut(h.Manage.VerifyActivity)},
	}
}
