package s3

import (
	"fmt"
	"net/http"
	"testing"
)

func TestKeepsDeleted(t *testing.T) {
	const (
		versioned = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
		locked    = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
		expiring  = "<L><Rule><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></L>"
	)
	for name, c := range map[string]struct {
		settings map[string]string
		others   int // the status of the settings that are not listed
		want     bool
	}{
		"no settings":       {nil, http.StatusNotImplemented, false},
		"hidden settings":   {nil, http.StatusForbidden, false},
		"versioning":        {map[string]string{"versioning": versioned}, http.StatusNotImplemented, true},
		"hidden lifecycle":  {map[string]string{"versioning": versioned}, http.StatusForbidden, true},
		"expiring versions": {map[string]string{"versioning": versioned, "lifecycle": expiring}, http.StatusNotImplemented, true},
		"object lock":       {map[string]string{"object-lock": locked, "lifecycle": expiring}, http.StatusNotImplemented, true},
	} {
		s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
			for setting, document := range c.settings {
				if r.URL.Query().Has(setting) {
					fmt.Fprint(w, document)
					return
				}
			}
			answer(w, c.others, map[int]string{http.StatusNotImplemented: "NotImplemented", http.StatusForbidden: "AccessDenied"}[c.others])
		})
		if got, err := s.KeepsDeleted(t.Context()); got != c.want || err != nil {
			t.Errorf("%s: got %t, %v", name, got, err)
		}
		if got, err := s.LocksObjects(t.Context()); got != (name == "object lock") || err != nil {
			t.Errorf("%s: LocksObjects returned %t, %v", name, got, err)
		}
	}
}

func TestExpiredCredentialsRevealNoSetting(t *testing.T) {
	for code, fails := range map[string]bool{"ExpiredToken": true, "InvalidArgument": false} {
		s := mockBucket(t, func(w http.ResponseWriter, _ *http.Request) { answer(w, http.StatusBadRequest, code) })
		if _, err := s.KeepsDeleted(t.Context()); (err != nil) != fails {
			t.Errorf("%s: got %v", code, err)
		}
	}
}

func TestRulesThatExpireDeletedObjects(t *testing.T) {
	const expiry = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"
	const deletion = "<Action><Delete/></Action>"
	for rule, want := range map[string]bool{
		expiry: true,
		expiry + "<Filter><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter>":                  false,
		expiry + "<Filter><And><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></And></Filter>": false,
		deletion + "<Condition><IsLive>false</IsLive></Condition>":                              true,
		deletion + "<Condition><NumberOfNewerVersions>1</NumberOfNewerVersions></Condition>":    false,
	} {
		if got, err := parseLifecycle([]byte("<L><Rule>"+rule+"</Rule></L>"), ""); got.expiresNoncurrent != want || err != nil {
			t.Errorf("%s: got %+v, %v", rule, got, err)
		}
	}
}
