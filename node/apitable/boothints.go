package apitable

import "loggia/api/authz"

func (h Handlers) bootHints() []Route {
	return []Route{
		{Pattern: "GET " + versionPath + "/boot-hints", ID: "listBootHints", Summary: "List boot hints",
			Mode: Local, Action: versionsType + "/read", At: authz.Version, Shared: true,
			Params: "region", Handler: jsonOut(h.Manage.ListBootHints)},
		{Pattern: "POST " + versionPath + "/boot-hints", ID: "saveBootHint", Summary: "Set the boot hint of a disk",
			Mode: Write, Action: versionsType + "/write", At: authz.Version, Handler: jsonIn(h.Manage.SaveBootHint)},
		{Pattern: "POST " + versionPath + "/boot-hints/check", ID: "checkBootHint", Summary: "Check that a boot hint can be set",
			Mode: Leader, Action: versionsType + "/write", At: authz.Version, NoChange: true,
			Handler: jsonIn(h.Manage.CheckBootHint)},
		{Pattern: "DELETE " + versionPath + "/boot-hints", ID: "deleteBootHints", Summary: "Delete boot hints",
			Mode: Write, Action: versionsType + "/write", At: authz.Version, Handler: noBody(h.Manage.DeleteBootHints)},
	}
}
