package apitable

import "loggia/api/authz"

func (h Handlers) signatures() []Route {
	return []Route{
		{Pattern: "GET " + versionPath + "/signatures", ID: "listSignatures", Summary: "List signatures",
			Mode: Read, Action: versionsType + "/read", At: authz.Version, Shared: true,
			Handler: jsonOut(h.Manage.ListSignatures)},
		{Pattern: "POST " + versionPath + "/signatures", ID: "addSignature", Summary: "Attach a Sigstore bundle",
			Mode: Write, Action: versionsType + "/signatures/write", At: authz.Version,
			Handler: jsonInOut(h.Manage.AddSignature)},
		{Pattern: "DELETE " + versionPath + "/signatures/{id}", ID: "deleteSignature", Summary: "Delete a signature",
			Mode: Write, Action: versionsType + "/signatures/delete", At: authz.Version,
			Handler: noBody(h.Manage.DeleteSignature)},
	}
}
