package health

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	v1 "loggia/api/v1"
)

type list struct{ problems []v1.Problem }

func (l *list) Problems() []v1.Problem { return l.problems }

type role bool

func (r role) IsLeader() bool { return bool(r) }

func TestProblemIsLoggedAtItsStartAndEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		source, began := &list{}, time.Now()
		m := New(Options{Local: []Source{source}, Members: &list{}, Cluster: &list{}, Log: slog.New(slog.NewTextHandler(&log, nil))})
		for i, present := range []bool{true, true, false, true, false, false, false} {
			if source.problems = nil; present {
				source.problems = []v1.Problem{StoreDown.New(v1.Problem{Detail: fmt.Sprint("cause ", i), Advice: fmt.Sprint(i)})}
			}
			if got := m.Problems(); len(got) != len(source.problems) || present && !got[0].Since.Equal(began) {
				t.Errorf("check %d: %+v", i, got)
			}
			time.Sleep(checkInterval)
		}
		if text := log.String(); strings.Count(text, "\n") != 2 || !strings.Contains(text, "cause 0") || !strings.Contains(text, "lasted=15s") {
			t.Error(text)
		}

		log.Reset()
		for i := range 500 {
			source.problems = append(source.problems, DataDamaged.New(v1.Problem{Subject: fmt.Sprint(i)}))
		}
		if len(m.Problems()) != maxPerSubscription || strings.Count(log.String(), "\n") != maxLogged+1 {
			t.Error(log.String())
		}
	})
}

func TestProblemsOfOtherNodes(t *testing.T) {
	for leader, series := range map[role]int{true: 3, false: 1} {
		synctest.Test(t, func(t *testing.T) {
			shared := ReadsSlow.New(v1.Problem{Subject: "invalid \xff"})
			hosts := HostsFailed.New(v1.Problem{})
			m := New(Options{Local: []Source{&list{[]v1.Problem{shared}}}, Cluster: &list{[]v1.Problem{hosts, hosts}}, Raft: leader,
				Members: &list{}, Log: slog.New(slog.DiscardHandler)})
			m.Receive("other", []v1.Problem{shared, FollowerStalled.New(v1.Problem{})})
			if got := m.Problems(); len(got) != 4 || got[0].Code != FollowerStalled.Code {
				t.Errorf("%+v", got)
			}
			registry := prometheus.NewRegistry()
			registry.MustRegister(m)
			if families, err := registry.Gather(); err != nil || len(families[0].Metric) != series {
				t.Errorf("leader %v exports %v, %v", leader, families, err)
			}
			time.Sleep(reportLifetime + time.Second)
			if got := m.Problems(); len(got) != 3 {
				t.Errorf("the report has not expired: %+v", got)
			}
		})
	}
}

func TestRestartIsListedButNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		members := &list{[]v1.Problem{NodeProblem(v1.Member{Address: "n"}), LeaderProblem()}}
		m := New(Options{Members: members, Cluster: &list{}, Log: slog.New(slog.NewTextHandler(&log, nil))})
		for range restartTime / checkInterval {
			if got := m.Problems(); len(got) != 2 || log.Len() > 0 {
				t.Fatalf("got %+v, and the log %s", got, &log)
			}
			time.Sleep(checkInterval)
		}
		m.Problems()
		if strings.Count(log.String(), "problem began") != 2 {
			t.Errorf("after a minute, the log has %s", &log)
		}
	})
}

func TestMetricsAreSummarized(t *testing.T) {
	// A node that does not lead exports only that it has no leader.
	for leader, want := range map[role][2]int{true: {maxPerSubscription + 2, 130}, false: {1, 1}} {
		m := New(Options{Members: &list{[]v1.Problem{NodeProblem(v1.Member{}), LeaderProblem()}},
			Cluster: &list{stoppedRollouts("a", 128)}, Raft: leader, Log: slog.New(slog.DiscardHandler)})
		m.Problems()
		registry := prometheus.NewRegistry()
		registry.MustRegister(m)
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		sum := 0
		for _, series := range families[0].Metric {
			sum += int(series.GetGauge().GetValue())
		}
		if got := [2]int{len(families[0].Metric), sum}; got != want {
			t.Errorf("leader %v: got %v series and their sum, want %v", leader, got, want)
		}
	}
}
