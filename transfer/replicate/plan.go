package replicate

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// job is a frame of the disk's frame table, and those of its chunks that the target lacks.
type job struct {
	frame manifest.Frame
	want  []chunk.Ref // in the frame's order
}

// piece is the download state of a Piece that has missing chunks. The dispatcher owns it, except for the last group of
// fields, which requests share through wants.
type piece struct {
	Piece
	inMemory []job // its jobs; nil if they are in the plan file
	at       int64 // offset in the plan file
	length   int   // encoded size of the jobs
	jobs     int   // number of jobs
	stored   int64 // estimated bytes to download
	space    int64 // estimated bytes in the target, with a margin
	chunks   int   // number of missing chunks

	done          bool
	tried         bool                  // requested before, so some chunks may have been stored since
	requests      int                   // in-flight requests for it, plus 1 while it is held
	misses        map[*sourceState]miss // sources that lacked some of its chunks
	unservedSince time.Time             // since when no usable source has it; zero while one does

	// Valid while the piece is in flight. Guarded by wants.mu, except want and known, which are constant during that
	// time.
	want    []chunk.Ref
	known   trustedFrames
	missing int
	claimed int      // missing chunks that have arrived and are being stored
	held    bool     // its last request has ended, but another request is still storing some of its chunks
	by      *request // the request that delivered its last chunk
}

// miss records how often a source did not deliver a piece that it was expected to have.
type miss struct {
	since time.Time // time of the last miss
	times int
}

// plan holds the jobs of all open pieces: up to planMemory bytes in memory, and the rest in an unlinked file. The
// manifest diff adds them while the dispatcher reads them.
type plan struct {
	memory atomic.Int64 // bytes of the jobs in memory
	file   *os.File
	at     int64
	buf    []byte
}

// planMemory is in bytes, and is enough for the chunks of about 1.3 GB of data.
const planMemory = 2 << 20

func newPlan(dir string) (*plan, error) {
	f, err := hostfs.CreateUnlinked(dir, "plan-")
	if err != nil {
		return nil, fmt.Errorf("plan replication: %w", err)
	}
	return &plan{file: f}, nil
}

func (p *plan) close() { p.file.Close() }

// add stores the jobs of a Piece and returns its download state.
func (p *plan) add(at Piece, jobs []job) (*piece, error) {
	out := &piece{Piece: at, at: p.at, jobs: len(jobs), misses: map[*sourceState]miss{}}
	for _, j := range jobs {
		out.length += j.size()
		out.chunks += len(j.want)
		out.stored += j.stored()
		out.space += j.space()
	}
	if p.memory.Load()+int64(out.length) <= planMemory {
		p.memory.Add(int64(out.length))
		out.inMemory = jobs
		return out, nil
	}
	b := p.buf[:0]
	for _, j := range jobs {
		b = appendJob(b, j)
	}
	p.buf = b
	if _, err := p.file.WriteAt(b, p.at); err != nil {
		return nil, fmt.Errorf("plan replication: %w", err)
	}
	p.at += int64(len(b))
	return out, nil
}

// drop releases the jobs of a finished piece.
func (p *plan) drop(at *piece) {
	if at.inMemory != nil {
		p.memory.Add(-int64(at.length))
		at.inMemory = nil
	}
}

// plain returns the uncompressed length of the wanted chunks.
func (j job) plain() (bytes int64) {
	for _, c := range j.want {
		bytes += int64(c.Length)
	}
	return bytes
}

// stored estimates how many bytes a source sends for the job: the whole frame if at least half of it is wanted, and
// otherwise only the wanted fraction.
func (j job) stored() int64 {
	if plain := j.plain(); 2*plain < j.frame.Plain() {
		return j.frame.Share(plain)
	}
	return int64(j.frame.Stored)
}

// space is stored with a margin of 50% for chunks that are taken out of their frame. They compress less well without
// their neighbors, but do not outgrow their uncompressed length.
func (j job) space() int64 {
	stored := j.stored()
	return min(stored+stored/2, max(stored, j.plain()), int64(j.frame.Stored))
}

// size returns the length of the job's encoding by appendJob.
func (j job) size() int {
	return digest.Size + 12 + len(j.frame.Chunks)*(digest.Size+4) + len(j.want)*2
}

func appendJob(b []byte, j job) []byte {
	b = append(b, j.frame.ID[:]...)
	b = binary.LittleEndian.AppendUint32(b, j.frame.Stored)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(j.frame.Chunks)))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(j.want)))
	for _, c := range j.frame.Chunks {
		b = append(b, c.ID[:]...)
		b = binary.LittleEndian.AppendUint32(b, c.Length)
	}
	for i, next := 0, 0; next < len(j.want); i++ {
		if j.frame.Chunks[i] == j.want[next] {
			b = binary.LittleEndian.AppendUint16(b, uint16(i))
			next++
		}
	}
	return b
}

func (p *plan) read(at *piece) ([]job, error) {
	if at.inMemory != nil {
		return at.inMemory, nil
	}
	r := bufio.NewReader(io.NewSectionReader(p.file, at.at, int64(at.length)))
	jobs := make([]job, 0, at.jobs)
	for range at.jobs {
		j, err := readJob(r)
		if err != nil {
			return nil, fmt.Errorf("plan replication: %w", err)
		}
		jobs = append(jobs, j)
	}
	return jobs, nil
}

func readJob(r io.Reader) (job, error) {
	var head [digest.Size + 12]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return job{}, err
	}
	n := head[digest.Size:]
	j := job{frame: manifest.Frame{ID: chunk.ID(head[:digest.Size]), Stored: binary.LittleEndian.Uint32(n)}}
	chunks := binary.LittleEndian.Uint32(n[4:])
	want := binary.LittleEndian.Uint32(n[8:])
	b := make([]byte, int(chunks)*(digest.Size+4)+int(want)*2)
	if _, err := io.ReadFull(r, b); err != nil {
		return job{}, err
	}
	for range chunks {
		ref := chunk.Ref{ID: chunk.ID(b[:digest.Size]), Length: binary.LittleEndian.Uint32(b[digest.Size:])}
		j.frame.Chunks = append(j.frame.Chunks, ref)
		b = b[digest.Size+4:]
	}
	for range want {
		j.want = append(j.want, j.frame.Chunks[binary.LittleEndian.Uint16(b)])
		b = b[2:]
	}
	return j, nil
}
