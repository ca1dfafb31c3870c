package v1

// The values of Problem.Severity.
const (
	SeverityFailed  = "failed"
	SeverityWarning = "warning"
)

// Problem is a condition of the cluster that needs an operator.
type Problem struct {
	Severity string `json:"severity"` // failed or warning
	Check    string `json:"check"`    // the kind of problem, such as gc, encryption or backup
	Subject  string `json:"subject"`  // what it concerns: the cluster, a region or a node
	Detail   string `json:"detail"`
	Advice   string `json:"advice"` // the next step
}
