package main

// Rows that do not count as competing tools.
const (
	loggia       = "loggia"
	release      = "loggia-release" // the binary given by -baseline
	loggiaAlone  = "loggia-alone"   // this build, run as the release is
	loggiaNoSync = "loggia-no-sync" // pulls without fsync, as the other tools do
	synced       = "zstd-pipe-sync" // the zstd pipe followed by fsync, as Loggia does
)

func isPeer(name string) bool {
	return name != loggia && name != release && name != loggiaAlone && name != loggiaNoSync && name != synced
}

// tool is one row of the table: a name, the required programs, and a script for each step.
//
// Scripts get these variables: $IMAGE (the image file), $NAME (its name, such as v1), $NUMBER (its version), $OUT (the
// output file), $SEED (an older local image), $WORK (the tool's directory) and $BUCKET (its bucket). The repositories
// are $REPO_A and $REPO_B for restic, $CHUNKS_A and $CHUNKS_B for desync, $KOPIA_A and $KOPIA_B for kopia, and the
// remotes a: and b: for rclone. The functions put and get transfer one object, and mirror copies all objects from a to
// b.
type tool struct {
	Name          string
	programs      []string // on the path, or in the folder of tools
	version       string   // script that prints it
	whole         bool     // copies whole files, so v2 costs the same as v1 and is skipped
	s3Only        bool
	before        string
	steps         map[string]string
	supportChecks map[string]string // scripts that succeed if the installed version supports the step
}

var allTools = []tool{
	{Name: loggia, version: `"$LOGGIA" --version`,
		supportChecks: map[string]string{pullNode: `"$LOGGIA" pull --help | grep -c -- --links`},
		steps: map[string]string{
			publish:   `"$LOGGIA" publish "$IMAGE" peers/image/$NUMBER --regions a --wait local`,
			replicate: `"$LOGGIA" version update peers/image/$NUMBER --regions a,b --wait all`,
			pull:      `"$LOGGIA" pull peers/image/$NUMBER -o "$OUT"`,
			pullSeed:  `"$LOGGIA" pull peers/image/$NUMBER -o "$OUT" --seed "$SEED"`,
			pullNode:  `"$LOGGIA" pull peers/image/$NUMBER -o "$OUT" --links=never`,
		}},
	{Name: loggiaNoSync, version: `"$LOGGIA" --version`,
		steps: map[string]string{
			pull:     `"$LOGGIA" pull peers/image/$NUMBER -o "$OUT" --no-sync`,
			pullSeed: `"$LOGGIA" pull peers/image/$NUMBER -o "$OUT" --no-sync --seed "$SEED"`,
			pullNode: `"$LOGGIA" pull peers/image/$NUMBER -o "$OUT" --no-sync --links=never`,
		}},
	{Name: synced, programs: []string{"zstd"}, version: `zstd --version`,
		steps: map[string]string{
			publish:  `zstd -q -1 -T0 -c "$IMAGE" | put $NAME.zst`,
			pull:     `get $NAME.zst | zstd -q -d -f --sparse -o "$OUT"; sync "$OUT"`,
			pullSeed: `get $NAME.zst | zstd -q -d -f --sparse -o "$OUT"; sync "$OUT"`,
		}},
	{Name: "zstd-pipe", programs: []string{"zstd"}, version: `zstd --version`,
		steps: map[string]string{
			publish:   `zstd -q -1 -T0 -c "$IMAGE" | put $NAME.zst`,
			replicate: `mirror`,
			pull:      `get $NAME.zst | zstd -q -d -f --sparse -o "$OUT"`,
			pullSeed:  `get $NAME.zst | zstd -q -d -f --sparse -o "$OUT"`,
		}},
	{Name: "kopia", programs: []string{"kopia"}, version: `kopia --version`,
		before: `
			kopia repository create $KOPIA_A --cache-directory "$WORK/cache"
			kopia policy set --global --compression=zstd-fastest --max-parallel-file-reads=2 --parallel-upload-above-size-mib=64`,
		steps: map[string]string{
			publish:   `kopia snapshot create "$IMAGE"`,
			replicate: `kopia repository sync-to $KOPIA_B --parallel 8`,
			pull:      `kopia restore --write-sparse-files "$IMAGE" "$OUT"`,
			pullSeed:  `kopia restore --write-sparse-files "$IMAGE" "$OUT"`,
		}},
	{Name: "restic", programs: []string{"restic"}, version: `restic version`,
		before: `
			restic -r $REPO_A init
			restic -r $REPO_B --from-repo $REPO_A init --copy-chunker-params`,
		steps: map[string]string{
			publish:   `restic -r $REPO_A backup -q "$IMAGE"`,
			replicate: `restic -r $REPO_B --from-repo $REPO_A copy -q`,
			pull:      `restic -r $REPO_A restore -q $(restic restore --help | grep -o -m 1 -- --sparse) latest --target "$(dirname "$OUT")"`,
			pullSeed:  `restic -r $REPO_A restore -q $(restic restore --help | grep -o -m 1 -- --sparse) latest --target "$(dirname "$OUT")"`,
		}},
	desync("desync", ""),
	desync("desync-256K", "-m 64:256:1024"),
	{Name: "mc", programs: []string{"mc"}, version: `mc --version | head -1`, whole: true, s3Only: true,
		steps: map[string]string{
			publish:   `mc cp -q "$IMAGE" a/$BUCKET/$NAME.raw`,
			replicate: `mc mirror -q a/$BUCKET b/$BUCKET`,
			pull:      `mc cp -q a/$BUCKET/$NAME.raw "$OUT"`,
		}},
	{Name: "rclone", programs: []string{"rclone"}, version: `rclone version | head -1`, whole: true,
		steps: map[string]string{
			// With rclone's default part size of 5 MiB, rclone retries the last request before versitygw has finished
			// it.
			publish:   `rclone copyto --s3-chunk-size 64M "$IMAGE" a:$BUCKET/$NAME.raw`,
			replicate: `rclone copy --s3-chunk-size 64M a:$BUCKET b:$BUCKET`,
			pull:      `rclone copyto a:$BUCKET/$NAME.raw "$OUT"`,
		}},
	{Name: "aws", programs: []string{"/usr/bin/aws"}, version: `/usr/bin/aws --version`, whole: true, s3Only: true,
		steps: map[string]string{
			publish: `/usr/bin/aws --endpoint-url $A s3 cp --only-show-errors "$IMAGE" s3://$BUCKET/$NAME.raw`,
			pull:    `/usr/bin/aws --endpoint-url $A s3 cp --only-show-errors s3://$BUCKET/$NAME.raw "$OUT"`,
		}},
	// casync cannot write to S3, so its chunks are in a directory on the client.
	{Name: "casync-local", programs: []string{"casync"}, version: `casync --version | head -1`,
		steps: map[string]string{
			publish:  `casync make --store="$WORK/chunks.castr" "$WORK/$NAME.caibx" "$IMAGE"`,
			pull:     `casync extract --store="$WORK/chunks.castr" "$WORK/$NAME.caibx" "$OUT"`,
			pullSeed: `casync extract --store="$WORK/chunks.castr" --seed="$SEED" "$WORK/$NAME.caibx" "$OUT"`,
		}},
}

// desync returns the desync tool for a chunk size. Its indexes stay on the client, which has v1's from publishing it.
func desync(name, size string) tool {
	return tool{Name: name, programs: []string{"desync"}, version: `strings "$(command -v desync)" | grep -m 1 -oE 'folbricht/desync(@|[[:space:]])[^ ]*' || echo unknown`,
		steps: map[string]string{
			publish:   `desync make ` + size + ` -s $CHUNKS_A "$WORK/$NAME.caibx" "$IMAGE"`,
			replicate: `desync cache -s $CHUNKS_A -c $CHUNKS_B "$WORK/$NAME.caibx"`,
			pull:      `desync extract -s $CHUNKS_A "$WORK/$NAME.caibx" "$OUT"`,
			pullSeed:  `desync extract -s $CHUNKS_A --seed "$WORK/v1.caibx:$SEED" "$WORK/$NAME.caibx" "$OUT"`,
		}}
}

func toolNames() []string {
	names := make([]string, len(allTools))
	for i, t := range allTools {
		names[i] = t.Name
	}
	return names
}
