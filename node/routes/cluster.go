package routes

import (
	"loggia/api/authz"
	"loggia/api/v1"
)

func (h Handlers) regions() []Route {
	return []Route{
		{Pattern: "GET /v1/regions", ID: "listRegions", Summary: "List regions",
			Mode: Read, Action: regionsType + "/read", At: authz.Root, Handler: jsonOut(h.Manage.ListRegions)},
		{Pattern: "GET " + regionPath, ID: "getRegion", Summary: "Get a region",
			Mode: Read, Action: regionsType + "/read", At: authz.Root, Handler: jsonOut(h.Manage.GetRegion)},
		{Pattern: "DELETE " + regionPath, ID: "removeRegion", Summary: "Remove a region",
			Mode: Write, Action: regionsType + "/delete", At: authz.Root,
			Params: "lost", Handler: jsonOut(h.Manage.RemoveRegion)},
		{Pattern: "PUT " + regionPath + "/restriction", ID: "restrictRegion", Summary: "Restrict a region",
			Mode: Write, Action: regionsType + "/restrict/action", At: authz.Root,
			Handler: noBody(h.Manage.RestrictRegion)},
		{Pattern: "DELETE " + regionPath + "/restriction", ID: "unrestrictRegion",
			Summary: "Lift a region's restriction",
			Mode:    Write, Action: regionsType + "/unrestrict/action", At: authz.Root,
			Handler: noBody(h.Manage.UnrestrictRegion)},
		{Pattern: "GET /v1/region-access", ID: "listRegionAccess", Summary: "List access to restricted regions",
			Mode: Read, Action: regionsType + "/access/read", At: authz.Subscription,
			Params: "subscription", Handler: jsonOut(h.Manage.ListRegionAccess)},
		{Pattern: "POST /v1/region-access", ID: "requestRegionAccess", Summary: "Request a restricted region",
			Mode: Write, Action: regionsType + "/access/request/action", At: authz.Subscription,
			Params: "subscription", Handler: jsonInOut(h.Manage.RequestRegionAccess)},
		{Pattern: "GET /v1/region-requests", ID: "listRegionRequests", Summary: "List all region requests",
			Mode: Read, Action: regionsType + "/access/read", At: authz.Root,
			Handler: jsonOut(h.Manage.ListRegionRequests)},
		{Pattern: "PUT /v1/region-requests", ID: "decideRegionRequest", Summary: "Approve or deny a region request",
			Mode: Write, Action: regionsType + "/access/write", At: authz.Root,
			Handler: jsonInOut(h.Manage.DecideRegionRequest)},
		{Pattern: "GET /v1/limits", ID: "listLimits", Summary: "List bandwidth limits",
			Mode: Read, Action: limitsType + "/read", At: authz.Root, Handler: jsonOut(h.Manage.ListLimits)},
		{Pattern: "PUT /v1/limits", ID: "putLimit", Summary: "Set a bandwidth limit",
			Mode: Write, Action: limitsType + "/write", At: authz.Root, Handler: jsonInOut(h.Manage.PutLimit)},
		{Pattern: "DELETE /v1/limits", ID: "deleteLimit", Summary: "Remove a bandwidth limit",
			Mode: Write, Action: limitsType + "/delete", At: authz.Root,
			Params: "from to fromNode toNode", Handler: noBody(h.Manage.DeleteLimit)},
		{Pattern: "GET /v1/distances", ID: "listDistances", Summary: "List link costs",
			Mode: Read, Action: distancesType + "/read", At: authz.Root, Handler: jsonOut(h.Manage.ListDistances)},
		{Pattern: "PUT /v1/distances", ID: "putDistance", Summary: "Set a link cost",
			Mode: Write, Action: distancesType + "/write", At: authz.Root, Handler: jsonInOut(h.Manage.PutDistance)},
		{Pattern: "DELETE /v1/distances", ID: "deleteDistance", Summary: "Remove a link cost",
			Mode: Write, Action: distancesType + "/delete", At: authz.Root,
			Params: "distance.a distance.b", Handler: noBody(h.Manage.DeleteDistance)},
	}
}

func (h Handlers) stores() []Route {
	return []Route{
		{Pattern: "GET /v1/stores", ID: "listStores", Summary: "List stores",
			Mode: Read, Action: regionsType + "/read", At: authz.Root,
			Params: "region", Handler: jsonOut(h.Manage.ListStores)},
		{Pattern: "GET " + storePath, ID: "getStore", Summary: "Get a store",
			Mode: Read, Action: regionsType + "/read", At: authz.Root, Handler: jsonOut(h.Manage.GetStore)},
		{Pattern: "DELETE " + storePath, ID: "removeStore", Summary: "Remove a store",
			Mode: Write, Action: "Loggia.Cluster/stores/delete", At: authz.Root,
			Params: "lost force", Handler: jsonOut(h.Manage.RemoveStore)},
		{Pattern: "POST " + storePath + "/drain", ID: "drainStore", Summary: "Start draining a store",
			Mode: Write, Action: "Loggia.Cluster/stores/write", At: authz.Root, Handler: noBody(h.Manage.DrainStore)},
		{Pattern: "DELETE " + storePath + "/drain", ID: "cancelDrain", Summary: "Stop draining a store",
			Mode: Write, Action: "Loggia.Cluster/stores/write", At: authz.Root, Handler: noBody(h.Manage.CancelDrain)},
		{Pattern: "POST " + regionPath + "/verify", ID: "scrubRegion", Summary: "Scrub a region's stores",
			Mode: Regional, Action: regionsType + "/verify/action", At: authz.Root,
			Handler: custom(h.Manage.ScrubRegion, v1.CheckRequest{}, scrubEvents)},
		{Pattern: "GET /v1/collections", ID: "getGC", Summary: "Get the state of garbage collection",
			Mode: Read, Action: collectionsType + "/read", At: authz.Root,
			Params: "region store", Handler: jsonOut(h.Manage.GetGC)},
		{Pattern: "POST /v1/collections", ID: "startGC", Summary: "Start garbage collection",
			Mode: Write, Action: collectionsType + "/write", At: authz.Root, Handler: jsonInOut(h.Manage.StartGC)},
		{Pattern: "POST /v1/collections/switch", ID: "switchGC", Summary: "Turn garbage collection on or off",
			Mode: Write, Action: collectionsType + "/switch/action", At: authz.Root,
			Handler: jsonIn(h.Manage.SwitchGC)},
	}
}

func (h Handlers) cluster() []Route {
	return []Route{
		{Pattern: "GET /v1/members", ID: "listMembers", Summary: "List nodes",
			Mode: Read, Action: membersType + "/read", At: authz.Root, Handler: jsonOut(h.Manage.ListMembers)},
		{Pattern: "DELETE /v1/members/{id}", ID: "removeMember", Summary: "Remove a node",
			Mode: Write, Action: membersType + "/delete", At: authz.Root,
			Params: "force", Handler: noBody(h.Manage.RemoveMember)},
		{Pattern: "POST /v1/join-tokens", ID: "createJoinToken", Summary: "Create a join token",
			Mode: Write, Action: joinTokensType + "/write", At: authz.Root,
			Handler: jsonInOut(h.Manage.CreateJoinToken)},
		{Pattern: "GET /v1/raft/peers", ID: "listRaftPeers", Summary: "List Raft peers",
			Mode: Read, Action: raftType + "/peers/read", At: authz.Root, Handler: jsonOut(h.Manage.ListRaftPeers)},
		{Pattern: "POST /v1/raft/transfer", ID: "transferLeadership", Summary: "Transfer leadership",
			Mode: Leader, Action: raftType + "/transfer/action", At: authz.Root,
			Handler: noBody(h.Manage.TransferLeadership)},
		{Pattern: "POST /v1/raft/promote", ID: "promoteMember", Summary: "Promote a node to voter",
			Mode: Write, Action: membersType + "/promote/action", At: authz.Root,
			Handler: jsonIn(h.Manage.PromoteMember)},
		{Pattern: "POST /v1/backup", ID: "createBackup", Summary: "Download a backup, including secrets",
			Mode: Local, Action: backupsType + "/action", At: authz.Root,
			Handler: custom(h.Manage.CreateBackup, nil, file)},
		{Pattern: "GET /v1/keys", ID: "getClusterKeys", Summary: "Get the state of the CA and gossip key",
			Mode: Local, Action: "Loggia.Cluster/keys/read", At: authz.Root,
			Handler: jsonOut(h.Manage.GetClusterKeys)},
		{Pattern: "POST /v1/keys/rotate", ID: "rotateClusterKey", Summary: "Run one step of a key rotation",
			Mode: Leader, Action: "Loggia.Cluster/keys/rotate/action", At: authz.Root,
			Handler: jsonInOut(h.Manage.RotateClusterKey)},
	}
}
