package doctor

import (
	"net/http"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/node/health"
)

func TestThresholds(t *testing.T) {
	var d doctor
	expect := func(status string) {
		t.Helper()
		if last := d.findings[len(d.findings)-1]; last.Status != status || (last.Advice == "") != (status == OK) {
			t.Errorf("got %+v, want status %s, and advice for a problem", last, status)
		}
	}
	now := time.Now()
	for seconds, status := range map[time.Duration]string{0: OK, 9: OK, 30: Warning, -30: Warning, -200: Failed} {
		d.checkClock("n", now.Add(seconds*time.Second).UTC().Format(http.TimeFormat), now, now.Add(10*time.Second))
		expect(status)
	}
	for days, status := range map[int]string{-1: Failed, 13: Warning, 15: OK} {
		d.checkExpiry("n", now.AddDate(0, 0, days), certificateWarningDays, renewAdvice)
		expect(status)
	}
	for store, status := range map[v1.Store]string{
		{State: "ok"}: OK, {State: "ok", Total: 100, Free: 9}: Warning, {State: "ok", Unreachable: true}: Warning,
		{State: "full"}: Failed, {State: "forbidden"}: Failed, {State: "unavailable"}: Failed,
	} {
		d.checkStore(v1.StoreStatus{Store: store})
		expect(status)
	}
	peers := []v1.RaftPeer{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c", Voter: true}, {ID: "standby"}}
	for dead, status := range map[string]string{"standby": OK, "c": Warning} {
		d.checkQuorum(v1.Status{Leader: "a", Members: []v1.Member{{ID: dead, Alive: "dead"}}}, peers, nil)
		expect(status)
	}
	d.checkQuorum(v1.Status{Leader: "a"}, peers, []v1.NodeKeys{{ID: "c", Error: "connection refused"}})
	expect(Warning)
}

func TestClusterProblemsComeFirstAndOnce(t *testing.T) {
	store := v1.StoreStatus{Store: v1.Store{Name: "main", State: "unavailable"}, Region: "east"}
	current := health.StoreProblems(store)[0]
	current.Detail, current.CausedBy = "read a moment earlier", "node"
	earlier := v1.Problem{Severity: current.Severity, Check: current.Check, Subject: current.Subject, Advice: current.Advice}
	for _, reported := range []v1.Problem{current, earlier} {
		var d doctor
		d.add(OK, "connection", "n", "ready", "")
		d.checkStore(store)
		d.prependProblems([]v1.Problem{reported})
		if len(d.findings) != 2 || d.findings[0] != findingOf(reported) {
			t.Errorf("%+v", d.findings)
		}
	}
}
