package main

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"

	"loggia/testing/bench/measure"
	"loggia/testing/bench/warmup"
)

// job is a row of the table. Its scripts get the input file as $IN, its URLs as $ORIGIN and $STATIC, the raw disk as $RAW and
// the name of a new version as $NEW. Their output file is named out.
type job struct {
	name, input       string
	farBucket         bool
	setup, run, check string
	peer, peerRun     string
	maxOutput         float64 // of the size of the release's output; 0 if there is none
}

const (
	publishRaw = `loggia publish "$RAW" g/i/1.0.0`
	createFeed = publishRaw + `
		loggia feed create f --gallery g --anonymous
		until loggia feed show f -o json | jq -e '.versions == 1'; do ((SECONDS < 300)); sleep 0.5; done
		loggia feed show f -o json | jq -r '.filesUrl + "/i/i-1.0.0.qcow2"' >url`
	fromFeed   = `curl -fsS --cacert "$LOGGIA_CACERT" -o out "$(<url)"`
	fromStatic = `curl -fsS --cacert "$STATIC_CA" -o out "$STATIC"`
	verifyRaw  = `loggia verify "$RAW" "$NEW"`
)

var jobs = []job{
	{
		name: "pull to VMDK", input: "debian.raw", maxOutput: 1.04,
		setup: publishRaw,
		run:   `loggia pull g/i/1.0.0 -o out --format vmdk`,
		check: `qemu-img compare -f raw -F vmdk "$RAW" out`,
		peer:  "qemu-img", peerRun: "OUT=out; " + conversions["vmdk"],
	},
	{
		name: "publish .xz", input: "debian.xz",
		run:   `loggia publish "$IN" "$NEW"`,
		check: verifyRaw,
		peer:  "xz", peerRun: `xz -dc -T0 <"$IN" >out`,
	},
	{
		name: "publish without holes", input: "dense.raw",
		run:   `loggia publish "$IN" "$NEW"`,
		check: `loggia pull "$NEW" -o - | cmp - "$IN"`,
		peer:  "qemu-img", peerRun: `qemu-img convert -f raw -O raw "$IN" out`,
	},
	{
		name: "import qcow2 with a checksum", input: "debian.deflate-qcow2",
		setup: `openssl sha512 -r "$IN" | cut -c-128 >sum`,
		run:   `loggia import "$ORIGIN" "$NEW" --checksum "$(<sum)"`,
		check: verifyRaw,
		peer:  "curl", peerRun: `curl -fsS "$ORIGIN" | tee out | openssl sha512`,
	},
	{
		name: "feed download", input: "debian.qcow2", farBucket: true, maxOutput: 1,
		setup: createFeed,
		run:   fromFeed,
		check: `qemu-img compare -f raw -F qcow2 "$RAW" out`,
		peer:  "curl", peerRun: fromStatic,
	},
	{
		name: "feed download with zstd", input: "debian.zst", farBucket: true, maxOutput: measure.SameBytes,
		setup: createFeed,
		run:   fromFeed + ` -H 'Accept-Encoding: zstd'`,
		check: `zstd -qd out -o plain; qemu-img compare -f raw -F qcow2 "$RAW" plain; rm plain`,
		peer:  "curl", peerRun: fromStatic,
	},
}

// result is one run of a job.
type result struct {
	Job       string       `json:"job"`
	Program   string       `json:"program"`
	Cost      measure.Cost `json:"cost"`
	Output    int64        `json:"outputBytes,omitempty"`
	Downloads float64      `json:"downloads,omitempty"` // bytes from the origin, divided by the input's size
}

func (b *bench) runJobs(ctx context.Context) error {
	for _, j := range jobs {
		if !b.selected.MatchString(j.name) {
			continue
		}
		for rep := range b.reps {
			if err := b.runJob(ctx, j, rep); err != nil {
				return fmt.Errorf("%s: %w", j.name, err)
			}
		}
	}
	return b.report()
}

// runJob runs one repetition of the builds and the peer, in rotating order. Each build gets a new site, because a publish
// would find the data of an earlier repetition even in another gallery, and send none.
func (b *bench) runJob(ctx context.Context, j job, rep int) error {
	raw, err := b.inputs.path(ctx, "debian.raw")
	if err != nil {
		return err
	}
	input, err := b.inputs.stage(ctx, j.input, b.work)
	if err != nil {
		return err
	}
	defer os.Remove(input)
	file := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, input) })
	origin, static := startOrigin(file), httptest.NewTLSServer(file)
	defer origin.Close()
	defer static.Close()
	ca := filepath.Join(b.work, "static.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: static.Certificate().Raw}), 0o600); err != nil {
		return err
	}

	sites := map[string]*site{}
	for program, binary := range map[string]string{current: b.loggia, release: b.baseline} {
		if binary == "" {
			continue
		}
		s, err := b.startSite(ctx, binary, j.farBucket, "imports: {allow: ['"+origin.URL+"'], networks: [127.0.0.1/32]}\n")
		if err != nil {
			return err
		}
		defer s.close()
		s.env = append(s.env, "IN="+input, "RAW="+raw, "ORIGIN="+origin.URL+"/disk", "STATIC="+static.URL+"/disk", "STATIC_CA="+ca)
		if err := execute(ctx, s.script(j.setup)); err != nil {
			return err
		}
		sites[program] = s
	}
	sites[j.peer] = sites[current]

	for _, program := range measure.InTurn(rep, current, release, j.peer) {
		if sites[program] == nil {
			continue
		}
		r, err := j.runOnce(ctx, sites[program], program)
		if err != nil {
			return fmt.Errorf("%s: %w", program, err)
		}
		r.Downloads = float64(origin.sent.Swap(0)) / float64(sizeOf(input))
		fmt.Fprintf(os.Stderr, "%s, %s: %.2f s\n", j.name, program, r.Cost.Wall.Seconds())
		b.results = append(b.results, r)
	}
	return nil
}

func (j job) runOnce(ctx context.Context, s *site, program string) (result, error) {
	run, check := j.run, j.check
	if program == j.peer {
		run, check = j.peerRun, "test -s out"
	}
	out := filepath.Join(s.dir, "out")
	defer os.Remove(out)
	const version = "NEW=new/i/1.0.0"

	if err := warmup.Memory(ctx, 1<<30); err != nil { // the size of the disk
		return result{}, err
	}
	cost, err := s.probe().Run(ctx, s.script(run, version))
	if err != nil {
		return result{}, err
	}
	return result{Job: j.name, Program: program, Cost: cost, Output: sizeOf(out)}, execute(ctx, s.script(check, version))
}

// sizeOf returns 0 for a missing file.
func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}
