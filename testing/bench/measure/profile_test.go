package measure

import "testing"

func TestProfilesAreSummedByWork(t *testing.T) {
	const top = `Showing nodes accounting for 4.60s, 100% of 4.60s total
      flat  flat%   sum%        cum   cum%
     1.50s 32.61% 32.61%      1.50s 32.61%  loggia/internal/digest.blocks2
        1s 21.74% 54.35%         2s 43.48%  github.com/klauspost/compress/zstd.(*fastEncoder).EncodeNoHist
        1s 21.74% 76.09%         1s 21.74%  github.com/klauspost/compress/internal/le.Load32[go.shape.int32] (inline)
     0.70s 15.22% 91.30%      0.70s 15.22%  loggia/transfer/idmap.(*Map[go.shape.*loggia/transfer/pull.place]).Get
     0.30s  6.52% 97.83%      0.30s  6.52%  crypto/internal/fips140/sha256.blockSHANI
     0.10s  2.17%   100%      0.10s  2.17%  runtime.memmove
         0     0%   100%      4.60s   100%  main.main
`
	got := view{unit: "s", rows: 3, group: work}.largest(top)
	if want := "2.00 zstd, 1.80 SHA-256, 0.70 transfer/idmap, 0.10 other"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
