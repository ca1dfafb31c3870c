// Package metrics measures a store's requests, their results and their duration.
package metrics

import (
	"errors"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"loggia/blobstore/retry"
)

// Metrics holds the collectors for all stores of a process. The label "store" distinguishes them.
type Metrics struct {
	requests *prometheus.CounterVec
	bytes    *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	inFlight *prometheus.GaugeVec
	retries  *prometheus.CounterVec
	windows  *windows
}

// New registers the collectors.
func New(r prometheus.Registerer) (*Metrics, error) {
	m := &Metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "loggia_store_requests_total",
			Help: "Requests to object stores, by operation and result (ok, or the kind of failure).",
		}, []string{"store", "op", "result"}),
		bytes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "loggia_store_bytes_total",
			Help: "Bytes of objects sent to and received from object stores.",
		}, []string{"store", "direction"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "loggia_store_request_seconds",
			Help:    "Latency of object store requests, including the body transfer.",
			Buckets: prometheus.ExponentialBuckets(0.002, 2.5, 12), // 2 ms to 48 s
		}, []string{"store", "op"}),
		inFlight: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "loggia_store_requests_in_flight",
			Help: "Object store requests in flight.",
		}, []string{"store"}),
		retries: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "loggia_store_retries_total",
			Help: "Retried object store requests, by kind of failure.",
		}, []string{"store", "op", "kind"}),
		windows: newWindows(),
	}

	var errs []error
	for _, c := range []prometheus.Collector{m.requests, m.bytes, m.seconds, m.inFlight, m.retries, m.windows} {
		errs = append(errs, r.Register(c))
	}
	return m, errors.Join(errs...)
}

// Retries returns an observer for package retry.
func (m *Metrics) Retries(store string) func(retry.Event) {
	return func(e retry.Event) { m.retries.WithLabelValues(store, e.Op, string(e.Kind)).Inc() }
}

// windows is a collector for the stores' concurrency limits. It is safe for concurrent use.
type windows struct {
	desc *prometheus.Desc

	mu sync.Mutex
	of map[string]func() (reads, writes int) // by store
}

func newWindows() *windows {
	return &windows{
		of: make(map[string]func() (int, int)),
		desc: prometheus.NewDesc("loggia_store_window_requests",
			"Current adaptive limit on concurrent requests to an object store.", []string{"store", "kind"}, nil),
	}
}

// Window exports the concurrency limits that the function returns. A later call for the same store replaces the function.
func (m *Metrics) Window(store string, of func() (reads, writes int)) {
	m.windows.mu.Lock()
	defer m.windows.mu.Unlock()
	m.windows.of[store] = of
}

func (w *windows) Describe(c chan<- *prometheus.Desc) { c <- w.desc }

func (w *windows) Collect(c chan<- prometheus.Metric) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for store, of := range w.of {
		reads, writes := of()
		c <- prometheus.MustNewConstMetric(w.desc, prometheus.GaugeValue, float64(reads), store, "read")
		c <- prometheus.MustNewConstMetric(w.desc, prometheus.GaugeValue, float64(writes), store, "write")
	}
}
