package apitable

import (
	"loggia/api/authz"
	"loggia/api/v1"
	"loggia/gallery"
)

const hostPath = "/v1/hosts/{host}"

func (h Handlers) hosts() []Route {
	return []Route{
		// The two lists also serve callers with rights on the images.
		{
			Pattern: "GET /v1/hosts",
			ID:      "listHosts",
			Summary: "List hosts",
			Mode:    Read,
			Action:  gallery.HostType + "/read",
			At:      authz.ByHandler,
			Params:  "subscription host.image host.label host.state host.search limit status.after",
			Handler: jsonOut(h.Manage.ListHosts),
		},
		{
			Pattern: "GET /v1/rollouts",
			ID:      "listRollouts",
			Summary: "Count the hosts that follow each channel, by state",
			Mode:    Read,
			Action:  gallery.HostType + "/read",
			At:      authz.ByHandler,
			Params:  "subscription rollout.image host.label",
			Handler: jsonOut(h.Manage.ListRollouts),
		},
		{
			Pattern: "GET /v1/stranded-hosts",
			ID:      "listStrandedHosts",
			Summary: "List the hosts that a change of the cluster may cut off",
			Mode:    Read,
			Action:  gallery.HostType + "/read",
			At:      authz.Root,
			Params:  "stranded.ca stranded.node stranded.region",
			Handler: jsonOut(h.Manage.ListStrandedHosts),
		},
		{
			Pattern: "POST /v1/hosts",
			ID:      "addHost",
			Summary: "Add a host and create its credential",
			Mode:    Write,
			Action:  gallery.HostType + "/write",
			At:      authz.Subscription,
			Params:  "subscription",
			Handler: jsonInOut(h.Manage.AddHost),
		},
		{
			Pattern: "GET " + hostPath,
			ID:      "getHost",
			Summary: "Get a host",
			Mode:    Read,
			Action:  gallery.HostType + "/read",
			At:      authz.Subscription,
			Params:  "subscription",
			Handler: jsonOut(h.Manage.GetHost),
		},
		{
			Pattern: "PATCH " + hostPath,
			ID:      "patchHost",
			Summary: "Change a host, or replace its credential",
			Mode:    Write,
			Action:  gallery.HostType + "/write",
			At:      authz.Subscription,
			Params:  "subscription ifMatch",
			Handler: jsonInOut(h.Manage.PatchHost),
		},
		{
			Pattern: "DELETE " + hostPath,
			ID:      "deleteHost",
			Summary: "Delete a host and its credential",
			Mode:    Write,
			Action:  gallery.HostType + "/delete",
			At:      authz.Subscription,
			Params:  "subscription ifMatch",
			Handler: noBody(h.Manage.DeleteHost),
		},
		{
			Pattern: "PUT " + hostPath + "/pins/{g}/{i}",
			ID:      "pinHost",
			Summary: "Hold a host on a version",
			Mode:    Write,
			Action:  gallery.HostType + "/write",
			At:      authz.Subscription,
			Params:  "subscription",
			Handler: jsonInOut(h.Manage.PinHost),
		},
		{
			Pattern: "DELETE " + hostPath + "/pins/{g}/{i}",
			ID:      "unpinHost",
			Summary: "Let a host follow its channel again",
			Mode:    Write,
			Action:  gallery.HostType + "/write",
			At:      authz.Subscription,
			Params:  "subscription",
			Handler: jsonOut(h.Manage.UnpinHost),
		},
		{
			Pattern: "POST " + hostPath + "/retry",
			ID:      "retryHost",
			Summary: "End the backoff of a failed host",
			Mode:    Write,
			Action:  gallery.HostType + "/write",
			At:      authz.Subscription,
			Params:  "subscription",
			Handler: jsonOut(h.Manage.RetryHost),
		},
		{
			Pattern: "GET " + imagePath + "/hosts",
			ID:      "countImageHolders",
			Summary: "Count the hosts that hold a version of an image",
			Mode:    Read,
			Action:  versionsType + "/read",
			At:      authz.Image,
			Handler: jsonOut(h.Manage.CountImageHolders),
		},
		{
			Pattern:  "GET " + versionPath + "/hosts",
			ID:       "countVersionHolders",
			Summary:  "Count the hosts that hold a version",
			Mode:     Read,
			Action:   versionsType + "/read",
			At:       authz.Version,
			Optional: true, // channel set warns of failing hosts
			Handler:  jsonOut(h.Manage.CountVersionHolders),
		},
	}
}

func (h Handlers) rollouts() []Route {
	return []Route{
		{
			Pattern: "GET /v1/wave-rollouts",
			ID:      "listWaveRollouts",
			Summary: "List the last rollout of each channel",
			Mode:    Read,
			Action:  gallery.HostType + "/read",
			At:      authz.ByHandler,
			Params:  "subscription",
			Handler: jsonOut(h.Manage.ListWaveRollouts),
		},
		{
			Pattern: "GET " + channelPath + "/rollout",
			ID:      "getWaveRollout",
			Summary: "Get the last rollout of a channel",
			Mode:    Read,
			Action:  versionsType + "/read",
			At:      authz.Channel,
			Handler: jsonOut(h.Manage.GetWaveRollout),
		},
		{
			Pattern: "POST " + channelPath + "/rollout",
			ID:      "startRollout",
			Summary: "Start a rollout in waves",
			Mode:    Write,
			Action:  channelsType + "/write",
			At:      authz.Channel,
			Params:  "ifMatch",
			Handler: jsonInOut(h.Manage.StartRollout),
		},
		{
			Pattern: "POST " + channelPath + "/rollout/pause",
			ID:      "pauseRollout",
			Summary: "Pause a rollout",
			Mode:    Write,
			Action:  channelsType + "/write",
			At:      authz.Channel,
			Params:  "ifMatch",
			Handler: jsonOut(h.Manage.PauseRollout),
		},
		{
			Pattern: "POST " + channelPath + "/rollout/resume",
			ID:      "resumeRollout",
			Summary: "Resume a rollout",
			Mode:    Write,
			Action:  channelsType + "/write",
			At:      authz.Channel,
			Params:  "ifMatch",
			Handler: jsonInOut(h.Manage.ResumeRollout),
		},
		{
			Pattern: "POST " + channelPath + "/rollout/promote",
			ID:      "promoteRollout",
			Summary: "End the soak of a rollout",
			Mode:    Write,
			Action:  channelsType + "/write",
			At:      authz.Channel,
			Params:  "ifMatch",
			Handler: jsonInOut(h.Manage.PromoteRollout),
		},
		{
			Pattern: "POST " + channelPath + "/rollout/abort",
			ID:      "abortRollout",
			Summary: "Abort a rollout",
			Mode:    Write,
			Action:  channelsType + "/write",
			At:      authz.Channel,
			Params:  "ifMatch reason",
			Handler: jsonOut(h.Manage.AbortRollout),
		},
	}
}

// openToHosts lists the ids of the routes that accept the credential of a host: those that an agent needs. None may
// return a URL that works without the credential, so presignFrames offers none to a host.
var openToHosts = []string{"syncAgent", "getIdentity", "getImage", "listVersions", "getVersion", "listChannels",
	"listSignatures", "listBootHints", "getManifest", "readFrames", "presignFrames"}

func (h Handlers) agents() []Route {
	return []Route{
		{
			Pattern: "POST /v1/host-join-tokens",
			ID:      "createHostJoinToken",
			Summary: "Create a join token for hosts",
			Mode:    Write,
			Action:  gallery.HostType + "/write",
			At:      authz.Subscription,
			Params:  "subscription",
			Handler: jsonInOut(h.Manage.CreateHostJoinToken),
		},
		{
			Pattern: "GET /v1/host-join-tokens",
			ID:      "listHostJoinTokens",
			Summary: "List the join tokens of hosts",
			Mode:    Read,
			Action:  gallery.HostType + "/read",
			At:      authz.Subscription,
			Params:  "subscription",
			Handler: jsonOut(h.Manage.ListHostJoinTokens),
		},
		{
			Pattern: "DELETE /v1/host-join-tokens/{id}",
			ID:      "revokeHostJoinToken",
			Summary: "Revoke a join token of hosts",
			Mode:    Write,
			Action:  gallery.HostType + "/write",
			At:      authz.Subscription,
			Params:  "subscription",
			Handler: noBody(h.Manage.RevokeHostJoinToken),
		},
		{
			Pattern: "POST /v1/agent/join",
			ID:      "joinHost",
			Summary: "Add a host with a join token",
			Mode:    Leader,
			Auth:    OwnToken,
			Handler: jsonInOut(h.Manage.JoinHost),
		},
		// The handler refuses every caller that is not a host.
		{
			Pattern:  "POST /v1/agent/sync",
			ID:       "syncAgent",
			Summary:  "Report for a host, and wait for changes",
			Mode:     Local,
			Action:   gallery.HostType + "/sync/action",
			At:       authz.ByHandler,
			NoChange: true,
			Handler:  custom(h.SyncAgent, v1.AgentSync{}, v1.AgentSyncResult{}),
		},
	}
}
