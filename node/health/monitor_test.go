package health

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	v1 "loggia/api/v1"
	"loggia/testing/harness/bubble"
)

type list struct{ problems []v1.Problem }

func (l *list) Problems() []v1.Problem { return l.problems }

type role bool

func (r role) IsLeader() bool { return bool(r) }

func TestProblemIsLoggedAtItsStartAndEnd(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log strings.Builder
		source, began := &list{}, time.Now()
		m := New(Options{Local: []Source{source}, Cluster: &list{}, Log: slog.New(slog.NewTextHandler(&log, nil))})
		for i, present := range []bool{true, true, false, true, false, false, false} {
			if source.problems = nil; present {
				source.problems = []v1.Problem{{Check: "kind", Subject: "subject", Detail: fmt.Sprint("cause ", i)}}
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
			source.problems = append(source.problems, v1.Problem{Check: "data", Subject: fmt.Sprint(i)})
		}
		if len(m.Problems()) != 500 || strings.Count(log.String(), "\n") != maxLogged+1 {
			t.Error(log.String())
		}
	})
}

func TestProblemsOfOtherNodes(t *testing.T) {
	for leader, series := range map[role]int{true: 3, false: 1} {
		bubble.Test(t, func(t *testing.T) {
			shared := v1.Problem{Severity: v1.SeverityWarning, Check: "store-reads", Subject: "invalid \xff"}
			hosts := v1.Problem{Severity: v1.SeverityWarning, Check: "hosts"}
			m := New(Options{Local: []Source{&list{[]v1.Problem{shared}}}, Cluster: &list{[]v1.Problem{hosts, hosts}}, Raft: leader,
				Log: slog.New(slog.DiscardHandler)})
			m.Receive("other", []v1.Problem{shared, {Severity: v1.SeverityFailed, Check: "follower"}})
			if got := m.Problems(); len(got) != 4 || got[0].Check != "follower" {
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
