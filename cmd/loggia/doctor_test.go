package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
)

func TestDoctorProbes(t *testing.T) {
	isolateUser(t)
	url, ca := serveTLS(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
		_, _ = w.Write([]byte("{}"))
	})
	expectRun(t, "doctor --address "+url, exitFailed, "--cacert")
	expectRun(t, "doctor --cacert "+ca+" --address "+strings.Replace(url, "127.0.0.1", "localhost", 1), exitFailed, "to hosts")
	for _, want := range []string{"ahead of this machine", "NTP", "no leader"} {
		expectRun(t, "doctor --cacert "+ca+" --address "+url, exitFailed, want)
	}
}

func TestDoctorThresholds(t *testing.T) {
	var d doctor
	expect := func(status string) {
		t.Helper()
		if last := d.findings[len(d.findings)-1]; last.Status != status || (last.Advice == "") != (status == checkOK) {
			t.Errorf("got %+v, want status %s, and advice for a problem", last, status)
		}
	}
	now := time.Now()
	for seconds, status := range map[time.Duration]string{0: checkOK, 9: checkOK, 30: checkWarning, -30: checkWarning, -200: checkFailed} {
		d.checkClock("n", now.Add(seconds*time.Second).UTC().Format(http.TimeFormat), now, now.Add(10*time.Second))
		expect(status)
	}
	for days, status := range map[int]string{-1: checkFailed, 13: checkWarning, 15: checkOK} {
		d.checkExpiry("n", now.AddDate(0, 0, days), certificateWarningDays, renewAdvice)
		expect(status)
	}
	for store, status := range map[v1.Store]string{
		{State: "ok"}: checkOK, {State: "ok", Total: 100, Free: 9}: checkWarning,
		{State: "full"}: checkFailed, {State: "forbidden"}: checkFailed, {State: "unavailable"}: checkFailed,
	} {
		d.checkStore(v1.StoreStatus{Store: store})
		expect(status)
	}
	peers := []v1.RaftPeer{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c", Voter: true}, {ID: "standby"}}
	for dead, status := range map[string]string{"standby": checkOK, "c": checkWarning} {
		d.checkQuorum(v1.Status{Leader: "a", Members: []v1.Member{{ID: dead, Alive: "dead"}}}, peers, nil)
		expect(status)
	}
	d.checkQuorum(v1.Status{Leader: "a"}, peers, []v1.NodeKeys{{ID: "c", Error: "connection refused"}})
	expect(checkWarning)
}
