package agent

import "testing"

// fillBudget stands for unrelated downloads that never end.
func (h *host) fillBudget() {
	_, err := h.budget.Join(h.t.Context(), hostMemory)
	h.must(err)
}

func TestKeptVersionIsVerifiedBesideDownloads(t *testing.T) {
	for name, goBack := range map[string]func(*host){
		"rollback":   func(h *host) { h.move(stable, "1.0.0") },
		"revocation": func(h *host) { h.revoke("2.0.0", "1.0.0") },
	} {
		withFiles(t, func(h *host, _ string) {
			h.start()
			h.fillBudget()
			goBack(h)
			h.settle()
			if got := h.reported().Current; got != "1.0.0" {
				t.Errorf("%s: version %q is current, want 1.0.0", name, got)
			}
		})
	}
}

func TestOnlyUrgentDownloadsPassOthers(t *testing.T) {
	test(t, func(h *host) {
		h.install("2.0.0")
		h.start()
		h.fillBudget()
		h.release("3.0.0")
		h.settle()
		h.want("2.0.0*")
		h.revoke("2.0.0", "3.0.0")
		h.settle()
		h.want("2.0.0(blocked) 3.0.0*")
		h.release("1.0.0")
		h.settle()
		if got := h.reported().Current; got != "1.0.0" {
			t.Errorf("version %q is current after a rollback, want 1.0.0", got)
		}
	})
}
