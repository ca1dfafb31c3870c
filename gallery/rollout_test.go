package gallery

import (
	"fmt"
	"strings"
	"testing"
)

func planOf(waves string) (p RolloutPlan) {
	for wave := range strings.SplitSeq(waves, ",") {
		p.Waves = append(p.Waves, Wave(wave))
	}
	return p
}

func TestRolloutPlan(t *testing.T) {
	for waves, want := range map[string]string{
		"100%": "<nil>", "ring=canary,10%,site=,100%": "<nil>", "10%": "must be 100%", "100%,a=b": "must be 100%",
		"50%,10%,100%": "above 50%", "100%,100%": "above 100%", "a=b,a=b,100%": "twice", strings.Repeat("1%,", MaxWaves): "1 to 20",
		"": "whole", "0%,100%": "whole", "101%": "whole", "0.5%,100%": "whole", "+5%,100%": "whole", "10,100": "whole", "=b,100%": "whole",
	} {
		if err := planOf(waves).Validate(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", waves, err, want)
		}
	}
	for _, p := range []RolloutPlan{{MaxFailed: -1}, {Soak: -1}, {Soak: MaxSoak + 1}} {
		if p.Waves = []Wave{"100%"}; p.Validate() == nil {
			t.Errorf("%+v is accepted", p)
		}
	}
}

func FuzzRolloutPlan(f *testing.F) {
	f.Add("ring=canary,10%,100%")
	f.Fuzz(func(t *testing.T, waves string) {
		if p := planOf(waves); p.Validate() == nil {
			for _, w := range p.Waves {
				if _, _, isLabel := w.Label(); isLabel == (fmt.Sprintf("%d%%", w.Percent()) == string(w)) {
					t.Errorf("%q is not either a label or a percentage", w)
				}
			}
		}
	})
}
