package chunks

import (
	"net/http"
	"strings"

	"loggia/api/v1"
	"loggia/gallery"
)

// Hints are a client's preferences for the choice of replica. See v1.ZoneHeader.
type Hints struct {
	Zone        string
	AvoidStores []string
	Trial       bool
}

// HintsOf reads the hint headers of a request.
func HintsOf(r *http.Request) Hints {
	return Hints{Zone: r.Header.Get(v1.ZoneHeader), Trial: r.Header.Get(v1.TrialHeader) == "1",
		AvoidStores: strings.SplitN(r.Header.Get(v1.AvoidStoresHeader), ",", gallery.MaxReplicas)}
}
