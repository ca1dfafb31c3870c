package manage_test

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/apitable"
)

const devPath = "/galleries/g/images/i/channels/dev"

// promoterOf returns a caller whose only role is Channel Promoter on one channel of g/i.
func (f hostsFixture) promoterOf(channel string) caller {
	return newCaller(f.As("", "Channel Promoter", f.g+"/images/i/channels/"+channel), f.t, f.Cluster)
}

// channelRequests has a body for each route below a channel, in an order in which they all apply.
var channelRequests = []struct {
	id, body string
	status   int // for a Channel Promoter of the channel
}{
	{"getChannel", "", 200},
	{"getChannelHistory", "", 200},
	{"putChannel", `{"version":"5.0.0"}`, 200},
	{"rollbackChannel", `{}`, 200},
	{"startRollout", `{"version":"6.0.0","waves":["100%"]}`, 200},
	{"getWaveRollout", "", 200},
	{"pauseRollout", "", 200},
	{"resumeRollout", `{}`, 200},
	{"promoteRollout", `{}`, 409}, // the host has not switched
	{"abortRollout", "", 200},
	{"deleteChannel", "", 403},
}

// TestRoleOnAChannelMovesNoOther walks all routes, so a new one that can move a channel cannot escape it.
func TestRoleOnAChannelMovesNoOther(t *testing.T) {
	f, _ := newRolloutFixture(t)
	f.operator(200, "PUT "+devPath, `{"version":"1.0.0"}`)
	ofDev, ofStable := f.promoterOf("dev"), f.promoterOf("stable")
	names := strings.NewReplacer("{g}", "g", "{i}", "i", "{v}", "4.0.0", "{channel}", "stable", " /v1", " ")
	others := regexp.MustCompile(`\{[^}]*\}`)

	requests := map[string]string{}
	before := f.Machine.View().AllChannels()
	for _, route := range (apitable.Handlers{}).Table() {
		request := others.ReplaceAllString(names.Replace(route.Pattern), "berlin")
		switch {
		case strings.Contains(route.Pattern, "{channel}"):
			requests[route.ID] = request
		case route.ID == "restoreChannel":
			ofDev(403, request, `{"subscription":"`+string(before[0].Image.Subscription)+`","name":"g/i/stable","stacks":[{"versions":["1.0.0"]}]}`)
		case route.Mode == apitable.Write && (strings.Contains(route.Pattern, "{g}") || strings.Contains(route.Pattern, "/takeover")):
			ofDev(403, request, `{}`) // such as a revocation, a pin, or the removal of a version's region
		}
	}
	if !reflect.DeepEqual(f.Machine.View().AllChannels(), before) {
		t.Error("a refused request has changed a channel")
	}

	for _, r := range channelRequests {
		ofDev(403, requests[r.id], r.body)
		ofStable(r.status, requests[r.id], r.body)
		delete(requests, r.id)
	}
	if len(requests) > 0 {
		t.Errorf("add these routes to channelRequests: %v", requests)
	}
}

func TestRoleOnAChannelSeesOnlyThatChannel(t *testing.T) {
	f, _ := newRolloutFixture(t)
	f.operator(200, "PUT "+devPath, `{"version":"1.0.0"}`)
	ofDev, ofStable := f.promoterOf("dev"), f.promoterOf("stable")
	ofStable(200, "POST "+stablePath+"/rollout", `{"version":"5.0.0","waves":["100%"]}`, "berlin")
	ofStable(200, "GET /hosts?image=g/i/stable", "", "berlin")
	ofStable(200, "GET /rollouts?image=g/i/stable", "", "stable")
	ofStable(200, "GET /wave-rollouts", "", "berlin")
	for _, path := range []string{"/hosts", "/hosts?image=g/i", "/hosts?image=g/i/stable", "/rollouts?image=g/i/stable",
		"/galleries/g/images/i/versions/dev", "/galleries/g/images/i/versions/1.0.0", "/galleries/g/images/i2/channels"} {
		ofDev(403, "GET "+path, "")
	}
	got := ofDev(200, "GET /galleries/g/images/i/channels", "", "dev") + ofDev(200, "GET /wave-rollouts", "") + ofDev(200, "GET /rollouts", "")
	if strings.Contains(got, "stable") {
		t.Errorf("the lists have another channel: %s", got)
	}
}

func TestPromoterChangesNoCondition(t *testing.T) {
	f, _ := newRolloutFixture(t)
	f.operator(200, "PUT "+devPath, `{"version":"1.0.0"}`)
	f.operator(200, "PUT "+stablePath, `{"requiredChannel":"dev"}`, `"requiredChannel":"dev"`)
	f.operator(400, "PUT "+stablePath, `{"requiredChannel":"stable"}`, "itself")
	f.operator(400, "PUT "+stablePath, `{"requiredChannel":"latest"}`, "requiredChannel")
	mover := newCaller(f.withActions(f.g, "Microsoft.Compute/galleries/images/channels/*"), t, f.Cluster)
	for _, call := range []caller{f.promoterOf("stable"), newCaller(f.As("", "Channel Promoter", f.g), t, f.Cluster), mover} {
		call(403, "PUT "+stablePath, `{"requiredChannel":""}`)
		call(403, "PUT "+stablePath, `{"version":"5.0.0","requiredChannel":"other"}`)
		call(409, "PUT "+stablePath, `{"version":"5.0.0","requiredChannel":"dev"}`, "has not served 5.0.0")
		call(403, "DELETE "+stablePath, "")
	}
	f.operator(200, "PUT /galleries/g/images/i/retention", `{"maxVersions":9,"keepReleasedSeconds":{"dev":3600}}`)
	mover(403, "DELETE "+devPath, "")
	f.operator(204, "DELETE /galleries/g/images/i/retention", "")
	mover(204, "DELETE "+devPath, "")
}

func TestStartedRolloutOutlastsARollbackOfTheRequiredChannel(t *testing.T) {
	f, _ := newRolloutFixture(t)
	f.operator(200, "PUT "+devPath, `{"version":"1.0.0"}`)
	f.operator(200, "PUT "+devPath, `{"version":"5.0.0"}`)
	f.operator(200, "PUT "+stablePath, `{"requiredChannel":"dev"}`)
	f.operator(200, "POST "+stablePath+"/rollout", `{"version":"5.0.0","waves":["100%"]}`)
	f.operator(200, "POST "+devPath+"/rollback", `{}`)
	f.Apply(&command.RolloutAdvance{Of: command.RolloutTarget{Image: f.Machine.View().AllChannels()[0].Image, Channel: "stable"}})
	f.operator(200, "GET /galleries/g/images/i/versions/stable?region=north", "", `"5.0.0"`)
}

func TestDeletedChannelTakesItsRolesAlong(t *testing.T) {
	f, _ := newRolloutFixture(t)
	ofDev, ofSimilar := f.promoterOf("dev"), f.promoterOf("dev-2")
	ofDev(200, "PUT "+devPath, `{"version":"1.0.0"}`)
	f.operator(204, "DELETE "+devPath, "")
	ofDev(403, "PUT "+devPath, `{"version":"1.0.0"}`)
	ofSimilar(200, "PUT "+devPath+"-2", `{"version":"1.0.0"}`)
}

func TestRequestKeepsTheReleasePeriodsThatItOmits(t *testing.T) {
	f, _ := newRolloutFixture(t)
	const path = "/galleries/g/images/i/retention"
	for _, request := range []string{"PUT " + path, "POST " + path + "/preview"} {
		f.operator(400, request, `{"keepReleasedSeconds":{"stabel":3600}}`, "has no channel stabel")
		f.operator(400, request, `{"keepReleasedSeconds":{"stable":0}}`, "1 hour to 100 years")
		f.operator(400, request, `{"keepReleasedSeconds":{"Stable":3600}}`, "not the name of a channel")
	}
	f.operator(200, "PUT "+path, `{"maxVersions":9,"keepReleasedSeconds":{"stable":3600}}`)
	f.operator(200, "POST "+path+"/preview", `{"maxVersions":2}`, `"stable":3600`, "served by channel stable until ")
	f.operator(200, "PUT "+path, `{"maxVersions":8}`, `"stable":3600`)
	f.operator(200, "PUT "+path, `{"keepReleasedSeconds":{}}`)
	images := f.Machine.View().Artifacts(f.Machine.View().AllChannels()[0].Image.GalleryRef)
	if slices.ContainsFunc(images, func(i *gallery.Image) bool { return i.Retention != gallery.RetentionPolicy{} }) {
		t.Error("an empty object has left a policy")
	}
}
