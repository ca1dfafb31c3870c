package compat

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/v1"
)

// pinnedIndexes are the OCI digests of g/i/1.0.0 in the fixtures, by cluster version. An index covers the bytes of the
// qcow2 file, the layer and all documents. Clients pin these digests, so no release may change them.
var pinnedIndexes = map[uint32]string{
	9:  "ce053c3c1f3c6c1ba309beba689430d20892f0b5195610b50b2890a095524767",
	10: "8e667825a23573d1063b486a1a5e5551f326abd38e5eb634d6814e8746318090",
	11: "ac19425fa642582ebe77870fe7d6597a82027f52f8b16289ddcd0f4e9b2d5f24",
	12: "ae8c1113a3799ae1b33925b483f31af9f40a33ccde49087868441eff0c0698bc",
	13: "816df1f0690aaff1fa0112b4439b8172108ccf8bab5eaf91d963cdcc737e1815",
	14: "e32e5783a5b075da4c01cba14bfdf1db1145254f4474563993de83c6bac7346b",
	15: "ad89e7f55bd37a8085ed92043da931a4cf386418759ce9fd33423296b9f6f6c8",
	16: "fbbad734f5490e926f9fe0ea9d6fd163b03fe4b8c0bf63ec347796c1e95f5b97",
	17: "f365d448ca080b8c086d0c03df1ce3c672498d3594c5af9786117e053d84c600",
	18: "7819f866c44d7dbfb7ea537e2c920b89ef5c4ce7ad5517fddd1072794bd8f9a2",
	19: "a52aab5d6684b84ac47657059eef33a5da1c1348fb4e6eecdbd198d65443ffef",
}

func TestFeedDigestsOfReleasedVersions(t *testing.T) {
	eachFixture(t, releases, anyStage, func(t *testing.T, f fixture) {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, f)
			defer s.start()()
			feed, err := s.client("data/admin.token").CreateFeed(t.Context(), v1.FeedRequest{Name: "golden", Gallery: "g"})
			check(t, err)
			<-time.After(time.Minute)
			index := s.get("/v2/golden/i/manifests/1.0.0", feed.Secret)
			if got, want := fmt.Sprintf("%x", sha256.Sum256(index)), pinnedIndexes[s.released]; got != want {
				t.Errorf("cluster version %d: the index has the digest %s, want %s:\n%s", s.released, got, want, index)
			}
		})
	})
}
