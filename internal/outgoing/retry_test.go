package outgoing

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryFor(t *testing.T) {
	for _, test := range []struct {
		err          error
		lasts, limit time.Duration
		fails        bool
	}{
		{errThrottled, 9 * time.Minute, 10 * time.Minute, false},
		{errThrottled, time.Hour, 10 * time.Minute, true},
		{errThrottled, time.Second, 0, true},
		{ErrRefused, time.Second, 10 * time.Minute, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := (&Client{retryFor: test.limit}).retry(t.Context(), func() error {
				if time.Since(began) < test.lasts {
					return test.err
				}
				return nil
			})
			if errors.Is(err, test.err) != test.fails || test.limit > 0 && err != nil && transient(err) {
				t.Errorf("%+v: got %v", test, err)
			}
		})
	}
}
