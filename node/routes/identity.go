package routes

import (
	"loggia/api/authz"
	"loggia/node/member"
)

func (h Handlers) identity() []Route {
	return []Route{
		{Pattern: "GET /v1/tokens", ID: "listTokens", Summary: "List access tokens",
			Mode: Read, Action: tokensType + "/read", At: authz.Root, Handler: jsonOut(h.Manage.ListTokens)},
		{Pattern: "POST /v1/tokens", ID: "createToken", Summary: "Create an access token",
			Mode: Write, Action: tokensType + "/write", At: authz.Root, Handler: jsonInOut(h.Manage.CreateToken)},
		{Pattern: "DELETE /v1/tokens/{id}", ID: "revokeToken", Summary: "Revoke an access token",
			Mode: Write, Action: tokensType + "/delete", At: authz.Root, Handler: noBody(h.Manage.RevokeToken)},
		// About the caller alone.
		{Pattern: "GET /v1/acl/me", ID: "getIdentity", Summary: "Identify the caller",
			Mode: Read, At: authz.ByHandler, Params: "subscription", Handler: jsonOut(h.Manage.GetIdentity)},
		{Pattern: "POST /v1/acl/bootstrap", ID: "bootstrapOwner", Summary: "Create the first service principal",
			Mode: Write, Action: "Loggia.Identity/bootstrap/action", At: authz.Root,
			Handler: jsonInOut(h.Manage.BootstrapOwner)},
		{Pattern: "POST /v1/acl/keys/replace", ID: "replaceSigningKeys", Summary: "Replace the token signing keys",
			Mode: Write, Action: "Loggia.Identity/keys/replace/action", At: authz.Root,
			Handler: noBody(h.Manage.ReplaceSigningKeys)},
		{Pattern: "GET /v1/acl/principals", ID: "listPrincipals", Summary: "List principals",
			Mode: Read, Action: principalsType + "/read", At: authz.Root,
			Params: "kind", Handler: jsonOut(h.Manage.ListPrincipals)},
		{Pattern: "POST /v1/acl/principals", ID: "createPrincipal", Summary: "Create a principal",
			Mode: Write, Action: principalsType + "/write", At: authz.Root,
			Handler: jsonInOut(h.Manage.CreatePrincipal)},
		{Pattern: "GET " + principalPath, ID: "getPrincipal", Summary: "Get a principal",
			Mode: Read, Action: principalsType + "/read", At: authz.Root, Handler: jsonOut(h.Manage.GetPrincipal)},
		{Pattern: "PATCH " + principalPath, ID: "patchPrincipal", Summary: "Update a principal",
			Mode: Write, Action: principalsType + "/write", At: authz.Root,
			Handler: jsonInOut(h.Manage.PatchPrincipal)},
		{Pattern: "DELETE " + principalPath, ID: "deletePrincipal", Summary: "Delete a principal",
			Mode: Write, Action: principalsType + "/delete", At: authz.Root,
			Handler: noBody(h.Manage.DeletePrincipal)},
		{Pattern: "POST " + principalPath + "/secrets", ID: "createSecret", Summary: "Create a client secret",
			Mode: Write, Action: principalsType + "/write", At: authz.Root, Handler: jsonInOut(h.Manage.CreateSecret)},
		{Pattern: "DELETE " + principalPath + "/secrets/{secret}", ID: "deleteSecret",
			Summary: "Delete a client secret",
			Mode:    Write, Action: principalsType + "/write", At: authz.Root, Handler: noBody(h.Manage.DeleteSecret)},
		{Pattern: "PUT " + principalPath + "/keys/{key}", ID: "putPublicKey", Summary: "Add a public key",
			Mode: Write, Action: principalsType + "/write", At: authz.Root, Handler: jsonInOut(h.Manage.PutPublicKey)},
		{Pattern: "DELETE " + principalPath + "/keys/{key}", ID: "deletePublicKey", Summary: "Delete a public key",
			Mode: Write, Action: principalsType + "/write", At: authz.Root, Handler: noBody(h.Manage.DeletePublicKey)},
		{Pattern: "PUT " + principalPath + "/groups/{group}", ID: "joinGroup", Summary: "Add a principal to a group",
			Mode: Write, Action: principalsType + "/write", At: authz.Root, Handler: jsonOut(h.Manage.JoinGroup)},
		{Pattern: "DELETE " + principalPath + "/groups/{group}", ID: "leaveGroup",
			Summary: "Remove a principal from a group",
			Mode:    Write, Action: principalsType + "/write", At: authz.Root, Handler: noBody(h.Manage.LeaveGroup)},
		{Pattern: "GET /v1/acl/tenants", ID: "listTenants", Summary: "List tenants",
			Mode: Read, Action: "Loggia.Identity/tenants/read", At: authz.Root,
			Handler: jsonOut(h.Manage.ListTenants)},
		{Pattern: "POST /v1/acl/tenants", ID: "createTenant", Summary: "Create a tenant",
			Mode: Write, Action: "Loggia.Identity/tenants/write", At: authz.Root,
			Handler: jsonInOut(h.Manage.CreateTenant)},
		{Pattern: "GET /v1/acl/subscriptions", ID: "listSubscriptions", Summary: "List subscriptions",
			Mode: Read, Action: "Loggia.Identity/subscriptions/read", At: authz.Root,
			Handler: jsonOut(h.Manage.ListSubscriptions)},
		{Pattern: "POST /v1/acl/subscriptions", ID: "createSubscription", Summary: "Create a subscription",
			Mode: Write, Action: "Loggia.Identity/subscriptions/write", At: authz.Root,
			Handler: jsonInOut(h.Manage.CreateSubscription)},
		{Pattern: "GET /v1/acl/issuers", ID: "listIssuers", Summary: "List OIDC providers",
			Mode: Read, Action: issuersType + "/read", At: authz.Root, Handler: jsonOut(h.Manage.ListIssuers)},
		{Pattern: "POST /v1/acl/issuers", ID: "createIssuer", Summary: "Add an OIDC provider",
			Mode: Write, Action: issuersType + "/write", At: authz.Root, Handler: jsonInOut(h.Manage.CreateIssuer)},
		{Pattern: "DELETE /v1/acl/issuers/{issuer}", ID: "deleteIssuer", Summary: "Remove an OIDC provider",
			Mode: Write, Action: issuersType + "/delete", At: authz.Root, Handler: noBody(h.Manage.DeleteIssuer)},
		{Pattern: "GET /v1/acl/roles", ID: "listRoles", Summary: "List roles",
			Mode: Read, Action: "Microsoft.Authorization/roleDefinitions/read", At: authz.Subscription,
			Params: "subscription", Handler: jsonOut(h.Manage.ListRoles)},
		{Pattern: "GET /v1/acl/assignments", ID: "listAssignments", Summary: "List role assignments",
			Mode: Read, Action: assignmentsType + "/read", At: authz.Root,
			Params: "principal", Handler: jsonOut(h.Manage.ListAssignments)},
		// The body names the scope.
		{Pattern: "POST /v1/acl/assignments", ID: "createAssignment", Summary: "Assign a role",
			Mode: Write, At: authz.ByHandler,
			Params: "subscription resourceGroup", Handler: jsonInOut(h.Manage.CreateAssignment)},
		// The row names the scope.
		{Pattern: "DELETE /v1/acl/assignments/{id}", ID: "deleteAssignment", Summary: "Remove a role assignment",
			Mode: Write, At: authz.ByHandler, Handler: noBody(h.Manage.DeleteAssignment)},
	}
}

func (h Handlers) public() []Route {
	return []Route{
		{Pattern: "GET /v1/login", ID: "listLoginIssuers", Summary: "List OIDC providers for login",
			Mode: Local, Auth: Anonymous, Params: "issuer", Handler: jsonOut(h.Manage.ListLoginIssuers)},
		{Pattern: "POST /v1/join", ID: "joinCluster", Summary: "Join the cluster (used by nodes)",
			Mode: Leader, Auth: OwnToken, Handler: custom(h.Join, member.JoinRequest{}, member.JoinResponse{})},
	}
}
