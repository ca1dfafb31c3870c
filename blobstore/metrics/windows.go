package metrics

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// windows is a collector for the stores' concurrency limits. It is safe for concurrent use.
type windows struct {
	desc *prometheus.Desc

	mu sync.Mutex
	of map[string]func() (reads, writes int) // by store
}

func newWindows() *windows {
	return &windows{of: make(map[string]func() (int, int)), desc: prometheus.NewDesc("loggia_store_window_requests",
		"Current adaptive limit on concurrent requests to an object store.", []string{"store", "kind"}, nil)}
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
