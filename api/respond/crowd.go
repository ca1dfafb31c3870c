package respond

import (
	"context"
	"io"
	"net/http"

	"loggia/internal/sendqueue"
)

const (
	// crowdSize is the number of concurrent downloads above which memory matters more than system calls.
	crowdSize = 64

	// The bytes of one write, which has its own deadline, and the bytes that the kernel may queue for the client.
	usualWrite, usualQueue = 256 << 10, 1 << 20
	crowdWrite, crowdQueue = progressBytes, 128 << 10
)

// Download is Stream for image data. It writes in pieces, so that a slow client shows its progress. open is the number
// of such responses that the node is sending.
func Download(ctx context.Context, w http.ResponseWriter, open int64) io.Writer {
	if open > crowdSize {
		sendqueue.Limit(ctx, crowdQueue)
		return pieces{Stream(w), crowdWrite}
	}
	sendqueue.Limit(ctx, usualQueue)
	return pieces{Stream(w), usualWrite}
}

type pieces struct {
	next io.Writer
	size int
}

func (w pieces) Write(p []byte) (done int, err error) {
	for done < len(p) && err == nil {
		var n int
		n, err = w.next.Write(p[done:min(len(p), done+w.size)])
		done += n
	}
	return done, err
}
