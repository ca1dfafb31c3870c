package importer

import v1 "loggia/api/v1"

// downloading receives the progress of a download to disk.
func (j *job) downloading(done, total int64) {
	j.recordProgress(&j.copied, done)
	j.live.Set(v1.ImportDownloading, done, total)
}

// passes reports the passes over a file that precede its upload.
type passes struct {
	job        *job
	step, next string // of the current pass and the next one
	start, end int64  // the counts between which the current pass runs
	done       int64
}

// newPasses names the first pass; all later ones unpack. A file that is read by ranges arrives during its first pass,
// so that one is the download.
func (j *job) newPasses(f File) *passes {
	local, ok := f.(interface{ Downloaded() bool })
	switch o := j.imp.Options; {
	case !ok || !local.Downloaded():
		return &passes{job: j, next: v1.ImportDownloading}
	case o.Signature != "" || o.Checksum != "":
		return &passes{job: j, next: v1.ImportVerifying}
	}
	return &passes{job: j, next: v1.ImportUnpacking}
}

// fromZero returns the remaining passes, for counts that start again.
func (p *passes) fromZero() *passes { return &passes{job: p.job, next: p.next} }

// report takes counts that continue from pass to pass, as those of image.Options.Progress do.
func (p *passes) report(done, total int64) {
	if total != p.end {
		p.start, p.end = p.done, total
		p.step = p.next
		p.next = v1.ImportUnpacking
	}
	p.done = done
	p.job.live.Set(p.step, done-p.start, p.end-p.start)
}
