package apitable

import "loggia/api/authz"

func (h Handlers) usage() []Route {
	return []Route{
		{Pattern: "GET /v1/usage", ID: "listUsage", Summary: "List quota usage",
			Mode: Read, Action: "Microsoft.Compute/locations/usages/read", At: authz.Subscription,
			Params: "subscription region", Handler: jsonOut(h.Manage.ListUsage)},
		{Pattern: "GET /v1/cost", ID: "getCost", Summary: "Get the cost of a period",
			Mode: Read, Action: "Microsoft.CostManagement/query/read", At: authz.SubscriptionOrAll,
			Params: "subscription cost.by cost.from cost.to cost.all", Handler: jsonOut(h.Manage.GetCost)},
		{Pattern: "GET /v1/prices", ID: "getPrices", Summary: "Get the price table",
			Mode: Read, Action: "Microsoft.CostManagement/query/read", At: authz.Subscription,
			Params: "subscription", Handler: jsonOut(h.Manage.GetPrices)},
		{Pattern: "PUT /v1/prices", ID: "putPrices", Summary: "Replace the price table",
			Mode: Write, Action: "Loggia.Cluster/prices/write", At: authz.Root,
			Handler: jsonInOut(h.Manage.PutPrices)},
		{Pattern: "GET /v1/quotas", ID: "listQuotas", Summary: "List quota overrides",
			Mode: Read, Action: "Loggia.Cluster/quotas/read", At: authz.Root, Handler: jsonOut(h.Manage.ListQuotas)},
		{Pattern: "PUT /v1/quotas", ID: "putQuota", Summary: "Override a quota",
			Mode: Write, Action: "Loggia.Cluster/quotas/write", At: authz.Root, Handler: jsonInOut(h.Manage.PutQuota)},
		{Pattern: "DELETE /v1/quotas", ID: "deleteQuota", Summary: "Remove a quota override",
			Mode: Write, Action: "Loggia.Cluster/quotas/delete", At: authz.Root,
			Params: "quota.name quota.subscription region", Handler: noBody(h.Manage.DeleteQuota)},
	}
}
