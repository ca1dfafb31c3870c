package apitable

import "loggia/api/authz"

const (
	channelPath  = imagePath + "/channels/{channel}"
	channelsType = imagesType + "/channels"
)

// channels also has the routes of revocation. Whoever may read the versions of a definition may read its channels.
func (h Handlers) channels() []Route {
	return []Route{
		{Pattern: "GET " + imagePath + "/channels", ID: "listChannels", Summary: "List channels",
			Mode: Read, Action: versionsType + "/read", At: authz.Image, Shared: true, Handler: jsonOut(h.Manage.ListChannels)},
		{Pattern: "GET " + channelPath, ID: "getChannel", Summary: "Get a channel",
			Mode: Read, Action: versionsType + "/read", At: authz.Image, Handler: jsonOut(h.Manage.GetChannel)},
		{Pattern: "GET " + channelPath + "/history", ID: "getChannelHistory", Summary: "List the moves of a channel",
			Mode: Read, Action: versionsType + "/read", At: authz.Image, Handler: jsonOut(h.Manage.GetChannelHistory)},
		{Pattern: "PUT " + channelPath, ID: "putChannel", Summary: "Create or move a channel",
			Mode: Write, Action: channelsType + "/write", At: authz.Image,
			Params: conditional, Handler: jsonInOut(h.Manage.PutChannel)},
		{Pattern: "POST " + channelPath + "/rollback", ID: "rollbackChannel", Summary: "Move a channel back",
			Mode: Write, Action: channelsType + "/write", At: authz.Image,
			Params: "ifMatch", Handler: jsonInOut(h.Manage.RollbackChannel)},
		{Pattern: "DELETE " + channelPath, ID: "deleteChannel", Summary: "Delete a channel",
			Mode: Write, Action: channelsType + "/delete", At: authz.Image,
			Params: "ifMatch", Handler: noBody(h.Manage.DeleteChannel)},
		{Pattern: "PUT " + versionPath + "/revocation", ID: "revokeVersion", Summary: "Revoke a version",
			Mode: Write, Action: versionsType + "/revoke/action", At: authz.Version, Handler: jsonInOut(h.Manage.RevokeVersion)},
		{Pattern: "DELETE " + versionPath + "/revocation", ID: "undoRevocation", Summary: "Undo a revocation",
			Mode: Write, Action: versionsType + "/revoke/action", At: authz.Version, Handler: jsonOut(h.Manage.UndoRevocation)},
		{Pattern: "GET " + versionPath + "/impact", ID: "getRemovalImpact",
			Summary: "List the warnings for deleting or revoking a version",
			Mode:    Read, Action: versionsType + "/read", At: authz.Version, Handler: jsonOut(h.Manage.GetRemovalImpact)},
		{Pattern: "GET " + versionPath + "/fallbacks", ID: "listFallbacks",
			Summary: "List what latest and channels would return to without a version",
			Mode:    Read, Action: versionsType + "/read", At: authz.Version, Handler: jsonOut(h.Manage.ListFallbacks)},
	}
}
