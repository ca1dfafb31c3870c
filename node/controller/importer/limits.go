package importer

import (
	"errors"
	"maps"
	"math"
	"time"

	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/outgoing"
)

// limitFailureTime is how long a limitFailure applies. The space that a file needs also depends on the chunks that are
// already stored.
const limitFailureTime = 24 * time.Hour

// limits are the bounds on an import that an operator or a tenant can raise, in bytes.
type limits struct{ fileSize, diskSize, storageLeft int64 }

// limitFailure is a mirror's file that exceeded the limits. A mirror retries with backoff, and often only a download
// shows that a file does not fit. The node therefore repeats the error until a limit is raised.
type limitFailure struct {
	limits limits
	err    error
	until  time.Time
}

// mirroredFile identifies the file of a mirror's import across its retries.
type mirroredFile struct {
	subscription                     gallery.SubscriptionID
	uri, checksum, validator, member string
}

// exceedsLimit reports whether the job is a mirror's import and failed on a quota or a size limit. Other imports report
// that as ReasonSourceInvalid.
func (j *job) exceedsLimit(err error) bool {
	return j.imp.Options.Mirrored &&
		(errors.Is(err, gallery.ErrQuota) || errors.Is(err, outgoing.ErrTooLarge) || errors.Is(err, diskformat.ErrTooLarge))
}

func (l *Loop) mirroredFile(j *job) mirroredFile {
	o := j.imp.Options
	return mirroredFile{l.o.State.View().SubscriptionOfUpload(j.target), j.imp.URI, o.Checksum, o.Validator, o.Member}
}

func (l *Loop) currentLimits(sub gallery.SubscriptionID) limits {
	v := l.o.State.View()
	out := limits{fileSize: l.o.Fetch.MaxSize(), storageLeft: math.MaxInt64}
	out.diskSize, _ = v.QuotaLimit(gallery.QuotaDiskSize, sub, l.o.Region)
	if limit, _ := v.QuotaLimit(gallery.QuotaStoredBytes, sub, l.o.Region); limit >= 0 {
		out.storageLeft = limit - v.StoredBytes(sub)[l.o.Region]
	}
	return out
}

// withinLimits runs attempt, unless the job's file is known to exceed the current limits.
func (l *Loop) withinLimits(j *job, attempt func() error) error {
	if o := j.imp.Options; !o.Mirrored || o.Checksum == "" && o.Validator == "" {
		return attempt()
	}
	file := l.mirroredFile(j)
	before := l.currentLimits(file.subscription)
	now := time.Now()
	l.mu.Lock()
	maps.DeleteFunc(l.overLimit, func(_ mirroredFile, f limitFailure) bool { return now.After(f.until) })
	last, failed := l.overLimit[file]
	l.mu.Unlock()
	if failed && before.fileSize == last.limits.fileSize && before.diskSize == last.limits.diskSize &&
		before.storageLeft <= last.limits.storageLeft {
		return last.err
	}
	err := attempt()
	if j.exceedsLimit(err) {
		// Another upload may have taken the space during the attempt.
		before.storageLeft = min(before.storageLeft, l.currentLimits(file.subscription).storageLeft)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.overLimit[file] = limitFailure{before, err, now.Add(limitFailureTime)}
	}
	return err
}
