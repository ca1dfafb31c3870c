package manage_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

const stablePath = "/galleries/g/images/i/channels/stable"

// newRolloutFixture has the versions 1.0.0 to 7.0.0 of g/i. Its channel has served the first four, to the host berlin.
func newRolloutFixture(t *testing.T) (f hostsFixture, host caller) {
	f = newHostsFixture(t)
	for _, major := range "234567" {
		f.operator(200, "PUT /galleries/g/images/i/versions/"+string(major)+".0.0", `{"disks":[{"lun":-1,"disk":"`+string(f.UploadDisk("north"))+`"}]}`)
	}
	for _, major := range "1234" {
		f.operator(200, "PUT "+stablePath, `{"version":"`+string(major)+`.0.0"}`)
	}
	host = f.asHost(f.operator(200, "POST /hosts", `{"name":"berlin","scope":["g"]}`))
	id := f.Machine.View().Host(gallery.HostRef{Subscription: memservice.Subscription, Name: "berlin"}).ID
	f.Apply(&command.HostReports{Changes: []command.HostChange{{Host: id, Contact: time.Now(), Report: &command.HostReport{
		Agent: gallery.HostAgent{Region: "north"}, Images: []gallery.HostImage{{Follow: "G/I/stable"}}}}}})
	return f, host
}

func TestRolloutNeedsTheRightToMoveTheChannel(t *testing.T) {
	f, host := newRolloutFixture(t)
	with := func(image, action string) caller {
		return newCaller(f.withActions(f.g+"/images/"+image, "Microsoft.Compute/galleries/images/"+action), t, f.Cluster)
	}
	reader, releaser, stranger := with("i", "versions/read"), with("i", "channels/write"), with("i2", "*")
	const start = `{"version":"5.0.0","waves":["100%"]}`
	releaser(200, "POST "+stablePath+"/rollout", start, "berlin")
	host(200, "GET /galleries/g/images/i/versions/stable?region=north", "", `"5.0.0"`)
	reader(200, "GET /galleries/g/images/i/versions/stable?region=north", "", `"4.0.0"`)
	for _, other := range []caller{reader, stranger, host} {
		for _, path := range []string{"", "/pause", "/resume", "/promote", "/abort"} {
			other(403, "POST "+stablePath+"/rollout"+path, start)
		}
	}
	releaser(409, "POST "+stablePath+"/rollout/promote", "{}", "waiting for 1 of its hosts")
	for _, other := range []caller{releaser, host} {
		other(403, "PUT /hosts/berlin/pins/g/i", `{"version":"1.0.0"}`)
	}
	if got := reader(200, "GET /wave-rollouts", "", "running") + reader(200, "GET "+stablePath+"/rollout", ""); strings.Contains(got, "berlin") {
		t.Errorf("a reader sees hosts: %s", got)
	}
	if got := stranger(200, "GET /wave-rollouts", ""); strings.Contains(got, "stable") {
		t.Errorf("the list has another image: %s", got)
	}
}

func TestRetentionSparesRolloutsAndPins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := newRolloutFixture(t)
		expect := func(want string) {
			t.Helper()
			f.Must(nil, f.Galleries.EnforceRetention(f.Operator))
			var got string
			for _, v := range f.Machine.View().Versions(f.Machine.View().AllChannels()[0].Image) {
				got += v.Ref.Version.String()[:1]
			}
			if got != want {
				t.Errorf("the versions %s are left, want %s", got, want)
			}
		}
		f.operator(200, "PUT /hosts/berlin/pins/g/i", `{"version":"1.0.0"}`)
		f.operator(200, "POST "+stablePath+"/rollout", `{"version":"5.0.0","waves":["100%"]}`)
		f.operator(200, "PUT /galleries/g/images/i/retention", `{"maxVersions":1}`)
		expect("13457")
		f.operator(200, "DELETE /hosts/berlin/pins/g/i", "")
		f.operator(200, "POST "+stablePath+"/rollout/abort", "")
		expect("347")
	})
}
