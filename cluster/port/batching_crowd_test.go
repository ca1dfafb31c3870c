package port

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledConnectionsHoldFewBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 2 * maxBatches {
			server, client := net.Pipe()
			defer client.Close()
			c := newBatchingConn(server)
			c.enable()
			go c.Write(make([]byte, fullRecord+1))
			time.Sleep(2 * batchDelay)
		}
		if n := batchesInUse.Load(); n == 0 || n > maxBatches {
			t.Errorf("%d buffers are in use, want 1 to %d", n, maxBatches)
		}
	})
}
