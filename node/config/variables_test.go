package config

import "testing"

func TestSettingsAcceptTheUsualSpellings(t *testing.T) {
	values := map[string]string{"bootstrap": "Yes", "log-level": "DEBUG", "log-format": "JSON", "deltas-mode": "Never"}
	var o Options
	for _, s := range Settings() {
		if value, ok := values[s.Flag]; ok {
			if err := s.set(&o, value); err != nil {
				t.Errorf("%s=%s: %v", s.Env(), value, err)
			}
		}
	}
	if !o.Cluster.Bootstrap || o.Log.Level != "debug" || o.Log.Format != "json" || o.Deltas.Mode != "never" {
		t.Errorf("got %t, %+v and %+v", o.Cluster.Bootstrap, o.Log, o.Deltas)
	}
}
