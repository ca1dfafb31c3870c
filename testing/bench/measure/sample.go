package measure

import (
	"encoding/json"
	"errors"
	"log"
	"os"
)

// SamplesVariable names the file to which a benchmark appends its samples, as JSON lines. make measure sets it.
const SamplesVariable = "LOGGIA_BENCH_SAMPLES"

// Sample is one measurement of a figure.
type Sample struct {
	Name    string
	Value   float64
	Verdict *Verdict `json:",omitempty"` // set if the value was judged
}

// Record offers measurements to the performance page. Verdicts are recorded without it.
func Record(name string, values ...float64) {
	for _, value := range values {
		record(Sample{Name: name, Value: value})
	}
}

// RecordCost records a job's time, CPU time, traffic and memory. nodes names the servers that are Loggia's.
func RecordCost(job string, c Cost, nodes ...string) {
	Record(job+": s", c.Wall.Seconds())
	Record(job+": CPU-s", c.AllCPU().Seconds())
	if len(c.Wire) > 0 {
		Record(job+": MB", float64(c.WireBytes())/1e6)
	}
	var peak int64
	for _, node := range nodes {
		peak = max(peak, c.Servers[node].RSS)
	}
	if peak > 0 {
		Record(job+": node MiB", float64(peak)/(1<<20))
		Record(job+": command MiB", float64(c.RSS)/(1<<20))
	}
}

// record only logs an error, so that the benchmark still cleans up. The page rejects a figure that lacks samples.
func record(s Sample) {
	path := os.Getenv(SamplesVariable)
	if path == "" {
		return
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		err = json.NewEncoder(f).Encode(s)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		log.Printf("cannot record %q: %v", s.Name, err)
	}
}
