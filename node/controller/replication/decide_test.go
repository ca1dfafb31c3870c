package replication

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/gallery"
	"loggia/testing/harness/seeded"
	"loggia/transfer/buffer"
)

// traits are the words that describe a demand in a test.
var traits = map[string]func(*demand){
	"runs":      func(r *demand) { r.phase = running },
	"stalls":    func(r *demand) { r.phase, r.idle = running, stallTime },
	"hangs":     func(r *demand) { r.phase, r.idle = running, dependencyTimeout },
	"finishes":  func(r *demand) { r.phase, r.finishing = running, true },
	"elsewhere": func(r *demand) { r.phase = elsewhere },
	"stops":     func(r *demand) { r.phase = stopping },
	"high":      func(r *demand) { r.rank = 2 },
	"low":       func(r *demand) { r.rank = 0 },
	"withdrawn": func(r *demand) { r.rank = withdrawnRank },
	"release":   func(r *demand) { r.release = true },
	"down":      func(r *demand) { r.linksDown = true },
	"nostore":   func(r *demand) { r.storeDown = true },
	"own":       func(r *demand) { r.storeDown, r.handOver, r.ownOutage = true, true, true },
	"handover":  func(r *demand) { r.handOver = true },
	"offered":   func(r *demand) { r.offered = time.Minute },
	"evicted":   func(r *demand) { r.evicted = true },
	"retried":   func(r *demand) { r.manyTries = true },
	"fix":       func(r *demand) { r.fix = true },
	"new":       func(r *demand) { r.created = r.wanted },
	"twin":      lacks(0, 64),
	"cousin":    lacks(62, 64), // shares 3% with a twin
	"part":      lacks(0, 8),
	"alien":     lacks(100, 64),
	"small":     lacks(200, 1),
	"small2":    lacks(201, 1),
	"unknown":   func(r *demand) { r.size, r.most = 64<<20, 64<<20 },
	"512k":      func(r *demand) { r.smallDisk, r.size, r.most = true, 512<<10, 512<<10 },
	"4k":        func(r *demand) { r.smallDisk, r.size, r.most = true, 4<<10, 4<<10 },
	"begun":     func(r *demand) { r.missing.bytes, r.least = 32<<20, 32<<20 },
	"failed":    func(r *demand) { r.unmeasurable = true },
	"due":       func(r *demand) { r.unmeasurable, r.remeasurable = true, true },
	"store2":    func(r *demand) { r.target.Store = "2" },
	"writes": func(r *demand) {
		r.phase, r.storeBound, r.storeIdle, r.holdsPacks = running, true, dependencyTimeout, true
	},
	"frozen":  func(r *demand) { r.phase, r.storeBound, r.storeIdle, r.holdsPacks = running, true, storeTimeout, true },
	"starves": func(r *demand) { r.phase, r.storeBound, r.storeIdle = running, true, storeTimeout },
	"big":     func(r *demand) { r.needs, r.space = 60, gallery.Capacity{Total: 200, Free: 150, Reserve: 50} },
	"tiny":    func(r *demand) { r.needs, r.space = 40, gallery.Capacity{Total: 200, Free: 150, Reserve: 50} },
	"bucket":  func(r *demand) { r.needs = 60 },
	"half":    func(r *demand) { r.received, r.least, r.most = 32<<20, 32<<20, 32<<20 },
	"little":  func(r *demand) { r.received = 1 << 20 },
	"backoff": func(r *demand) { r.phase = retrying },
	"slot2":   func(r *demand) { r.key.Slot = 2 },
	"older":   func(r *demand) { r.after = []gallery.ReplicaKey{{Disk: "a", Region: "here"}} },
}

// lacks gives a demand some consecutive chunks of 1 MiB as its missing data.
func lacks(first, count int) func(*demand) {
	e := estimateOf(first, count, 1<<20)
	return func(r *demand) { r.missing, r.size, r.least, r.most = e, e.bytes, e.bytes, e.bytes }
}

// parseDemands reads "DISK LINK+LINK TRAIT..., ...", oldest first.
func parseDemands(text string) (out []*demand) {
	for i, item := range strings.Split(text, ",") {
		words := strings.Fields(item)
		r := &demand{key: gallery.ReplicaKey{Disk: gallery.DiskID(words[0]), Region: "here"}, rank: 1, wanted: time.Unix(int64(i), 0)}
		for link := range strings.SplitSeq(words[1], "+") {
			r.links = append(r.links, gallery.RegionName(link))
		}
		for _, word := range words[2:] {
			traits[word](r)
		}
		out = append(out, r)
	}
	return out
}

func describeDecision(d decision) string {
	var out []string
	for key, why := range d.stop {
		out = append(out, map[error]string{errStalled: "evict ", errPreempted: "stop ", errStoreHangs: "drop "}[why]+string(key.Disk))
	}
	slices.Sort(out)
	for _, r := range d.start {
		out = append(out, "start "+string(r.key.Disk))
	}
	for _, w := range d.waits {
		out = append(out, string(w.key.Disk)+": "+w.describe().Note)
	}
	for _, r := range d.measure {
		out = append(out, "measure "+string(r.key.Disk))
	}
	return strings.Join(out, "; ")
}

func TestDecide(t *testing.T) {
	const (
		memory    = ": other transfers use all of the node's buffers"
		shared    = ": after another build that shares its data"
		checking  = ": checking whether another build shares its data"
		behind    = ": behind 2 transfers from w"
		withdrawn = ": revoked or deleted, so other transfers go first"
		left      = ": left to another node of the region"
		first     = ": after the region's first replica, to copy it locally"
	)
	usual, small, limited := situation{}, situation{maxJobs: 2}, situation{inboundLimit: true}
	secondOfTwo := situation{maxJobs: 2, otherNodes: []int{2}, lowerNodes: []int{2}}
	contended := situation{packsWanted: true}
	idleNode, busyNode := situation{otherNodes: []int{0}}, situation{otherNodes: []int{2}}
	for _, c := range []struct {
		name          string
		situation     situation
		demands, want string
	}{
		{"a link has two slots", usual, "a w, b w, c w, d w", "start a; start b; c: behind 2 transfers from w; d: behind 3 transfers from w"},
		{"a busy link delays no other", usual, "a s runs, b s runs, c w, d here", "start c; start d"},
		{"local copies have two slots", usual, "a here runs, b here runs, c here", "c: behind 2 transfers inside the region"},
		{"one free link is enough", usual, "a s runs, b s runs, c s+w", "start c"},
		{"a job counts on all its links", usual, "a s+w runs, b s+w runs, c w", "c: behind 2 transfers from w"},
		{"but not on a standby source", usual, "a p+q+s+w runs, b p+q+s+w runs, c w", "start c"},
		{"other nodes have their own slots", usual, "a w elsewhere, b w elsewhere, c w", "start c"},
		{"a stopping job has no slot", small, "a w runs, b w stops, c w", "start c"},

		{"jobs do not overfill a store", usual, "a s elsewhere big, b w big, c w tiny", "start c; b: other transfers need the store's free space"},
		{"a priority takes the space", usual, "a s runs big, b w big high", "stop a; start b"},
		{"but not before it is measured", usual, "a s runs big, b w high", "start b"},
		{"a hanging job holds no space", usual, "a s hangs big, b w big", "start b"},
		{"an unknown capacity delays nothing", usual, "a s runs bucket, b w bucket", "start b"},

		{"a release goes first", usual, "a w runs, b w, c w release", "start c; b: behind 2 transfers from w"},
		{"but interrupts nothing", usual, "a w runs, b w runs, c w release", "c: behind 2 transfers from w"},
		{"a priority interrupts the least urgent", usual, "a w runs low, b w runs, c w high", "stop a; start c"},
		{"but not on another link", usual, "a s runs low, b s runs low, c w high", "start c"},
		{"nor a finishing job", usual, "a w finishes low, b w runs, c w high", "start c"},
		{"priorities hold under an inbound limit", limited, "a s runs, b w high, c w high, d here, e n",
			"stop a; start b; start c; start d; e: higher priorities use the inbound limit"},

		{"a stalled job has no slot", usual, "a w stalls, b w stalls, c w, d w", "start c; start d"},
		{"nor memory", small, "a s stalls high, b s stalls high, c w low", "evict b; start c"},
		{"stalled jobs do not pile up", usual, "a w stalls, b w stalls, c w stalls, d w stalls, e w", "evict d; start e"},
		{"nor take turns", usual, "a w stalls, b w stalls, c w stalls, d w stalls, e w evicted", "e: transfers from w make no progress"},
		{"an evicted replica evicts none", small, "a s stalls, b s runs, c w evicted high", "c" + memory},
		{"a job that recovers stops none", usual, "a w runs, b w runs, c w runs", ""},
		{"one job tries a dead link", usual, "a s down high, b s down, c w", "start c; start a; b: s does not respond"},
		{"and the others release their leases", usual, "a s stalls down, b s stalls down", "evict b"},
		{"also on other nodes", busyNode, "a s elsewhere down, b s down", "b: s does not respond"},
		{"one job tries a dead store", usual, "a s nostore, b w nostore", "start a; b: the node cannot use the store"},

		{"an idle link takes another's second job", small, "a s runs, b s runs, c w", "stop b; start c"},
		{"also at the start", small, "a s, b s, c w", "start a; start c; b" + memory},
		{"but not its only one", small, "a s runs, b n runs, c w", "c" + memory},
		{"nor a higher priority", small, "a s runs high, b s runs high, c w", "c" + memory},
		{"nor one that was often interrupted", small, "a s runs retried, b s runs retried, c w", "c" + memory},
		{"a priority takes memory from any link", small, "a s runs low, b n runs, c w", "stop a; start c"},

		{"a withdrawn version leaves the link", usual, "a w runs withdrawn, b w runs withdrawn, c w low", "stop a; stop b; start c"},
		{"also to another node", usual, "a w withdrawn, b w elsewhere", "a" + withdrawn},
		{"it uses an idle link", usual, "a s withdrawn, b w runs", "start a"},
		{"unless one limit covers both", limited, "a s withdrawn, b w runs", "a" + withdrawn},

		{"builds go one after another", usual, "a w twin, b w twin, c w", "start a; start c; b" + shared},
		{"also on two nodes", usual, "a w twin elsewhere, b w twin", "b" + shared},
		{"even if both have started", usual, "a w twin elsewhere, b w twin runs", "stop b"},
		{"and through a short stall", usual, "a w twin stalls, b w twin", "b" + shared},
		{"but not a long one", usual, "a w twin hangs, b w twin", "start b"},
		{"the more urgent build goes first", usual, "a w twin runs, b w twin high", "stop a; start b"},
		{"a build on another link does not wait", usual, "a s twin runs, b w twin", "start b"},
		{"one with a further link does", usual, "a s twin runs, b s+w twin", "b" + shared},
		{"unless it is a release", usual, "a s twin runs, b s+w twin release", "start b"},

		{"an interrupted build keeps its place", usual, "a w twin, b w twin half", "start b; a" + shared},
		{"also before a newer release", usual, "a w twin release, b w twin half older", "start b; a" + shared},
		{"and a job that has just begun", usual, "a w twin runs little, b w twin half", "stop a; start b"},
		{"and while it saves its data", usual, "a w twin, b w twin half stops", "a" + shared},
		{"and through a short backoff", usual, "a w twin, b w twin half backoff", "a" + shared},
		{"both are measured for that", usual, "a w unknown, b w unknown half backoff", "a" + checking + "; measure a; measure b"},
		{"it does not keep it for little data", usual, "a w twin release, b w twin little older", "start a; b: after a newer release"},
		{"nor before an unrelated release", usual, "a w alien release, b w twin half older", "start a; b: after a newer release"},
		{"nor before a priority", usual, "a w twin high, b w twin half", "start a; b" + shared},
		{"nor before a job that has as much", usual, "a w twin half runs, b w twin half", "b" + shared},
		{"nor if it has stalled", usual, "a w twin, b w twin half evicted", "start a; b" + shared},

		{"unrelated builds run together", usual, "a w twin runs, b w alien", "start b"},
		{"as do those that share little", usual, "a w twin runs, b w cousin", "start b"},
		{"or go to different repositories", usual, "a w twin runs, b w twin store2", "start b"},
		{"a lone build is not measured", usual, "a w unknown", "start a"},
		{"a second one is, and keeps its slot", usual, "a w unknown runs, b w unknown, c w unknown",
			"b" + checking + "; c" + behind + "; measure b; measure a"},
		{"but interrupts no job yet", usual, "a w twin runs high, b w alien runs, c w unknown high",
			"c" + checking + "; measure c"},
		{"nor under an inbound limit", limited, "a w twin runs high, b s alien runs, c w unknown high",
			"c" + checking + "; measure c"},
		{"a failed measurement holds nothing back", usual, "a w twin runs, b w unknown failed", "start b"},
		{"nor after its backoff", usual, "a w twin runs, b w unknown due", "start b"},
		{"a backfill is not measured to its end", usual, "a w twin runs, b w twin, c w twin, d w twin, e w twin, f w unknown",
			"b" + shared + "; c" + shared + "; d" + shared + "; e" + shared + "; f: behind 5 transfers from w"},

		{"a small release needs no slot", usual, "a w twin runs, b w alien runs, c w small release", "start c"},
		{"nor the end of a measurement", usual, "a w unknown begun runs, b w unknown begun runs, c w small release",
			"start c; measure b; measure a"},
		{"it takes memory", small, "a w twin runs, b w alien runs, c w small release", "stop b; start c"},
		{"and does not give it back", small, "a w twin runs, c w small release runs, b s alien release", "stop a; start b"},
		{"a stream of them leaves a large job running", small, "a w twin runs, b w small release runs, c w small2 release",
			"c" + memory},
		{"a later version needs no alias", usual, "a w twin runs, b w alien runs, c w small new", "start c"},
		{"and is measured for that", usual, "a w twin runs, b w alien runs, c w unknown new", "c" + behind + "; measure c"},
		{"a larger one does not take its memory", small, "a w twin runs, b w small new runs, c s alien", "stop a; start c"},
		{"a backfill is not measured", usual, "a w twin runs, b w alien runs, c w unknown", "c" + behind},
		{"it does not pass a priority", usual, "a w twin runs high, b w alien runs high, c w small release", "c" + behind},
		{"a release that is not small queues", usual, "a w small runs, b w twin runs, c w alien release", "c" + behind},
		{"the latest release is measured first", usual, "a w twin runs, b w alien runs, c w unknown release, d w unknown release",
			"c" + behind + "; d: behind 3 transfers from w; measure d; measure c"},
		{"but not during its backoff", usual, "a w twin runs, b w alien runs, c w unknown release failed", "c" + behind},
		{"and afterwards last", usual, "a w twin runs, b w alien runs, c w unknown release, d w unknown release due",
			"c" + behind + "; d: behind 3 transfers from w; measure c; measure d"},
		{"a release is measured until it has proved large", usual, "a w twin runs, b w alien runs, c w unknown begun release", "c" + behind},
		{"a release passes a build that contains it", usual, "a w twin runs, b w part release", "start b"},
		{"which then waits for it", usual, "a w twin runs, b w part release runs", "stop a"},
		{"a fix passes a larger newer release", usual, "a w twin runs, b w small older fix", "start b"},
		{"once it is measured", usual, "a w twin runs, b w unknown older fix", "b: after a newer release; measure b"},
		{"a superseded version does not", usual, "a w twin runs, b w small older", "b: after a newer release"},

		{"small disks are not measured", usual, "a w 512k runs, b w 512k new, c w 512k release", "start c; b" + behind},
		{"except to let a much smaller one pass", usual, "a w 512k runs, b w 512k runs, c w 4k new",
			"c" + behind + "; measure c; measure a; measure b"},
		{"or the fix of a large disk", usual, "a w 512k runs, b w 512k runs, c w unknown new",
			"c" + behind + "; measure c; measure a; measure b"},
		{"or to pass a large disk", usual, "a w small runs, b w small2 runs, c w 512k new", "c" + behind + "; measure c"},

		{"a slow store evicts nothing", small, "a w writes, b w writes, c w", "c" + behind + ", limited by the target store"},
		{"it leaves the link to another store", usual, "a w writes, b w writes, c w store2", "start c"},
		{"and the memory of its second job", small, "a w writes, b w writes, c w store2", "stop b; start c"},
		{"it keeps its packs", contended, "a w writes, b w starves store2", ""},
		{"unless it hangs", contended, "a w frozen, b w starves store2", "drop a"},
		{"and they are needed elsewhere", contended, "a w frozen, b w starves", ""},
		{"a hanging store gives up a commit", small, "a w finishes frozen, b s runs store2, c s store2", "evict a; start c"},
		{"and holds back no second replica", usual, "a w frozen, a w slot2 store2", "start a"},
		{"a dead store passes the lease on", idleNode, "a w writes nostore handover", "evict a"},
		{"without saving the data", idleNode, "a w writes stops nostore", "drop a"},
		{"or only its manifest", idleNode, "a w starves stops nostore", "drop a"},
		{"a finishing job waits out a brief outage", idleNode, "a w writes finishes own", ""},
		{"but not a long one", idleNode, "a w frozen finishes own", "drop a"},
		{"unless the store is down for all nodes", idleNode, "a w frozen finishes nostore handover", ""},

		{"an older release waits", usual, "a s runs, b w older", "b: after a newer release"},
		{"but not for a stalled link", usual, "a s stalls, b w older", "start b"},
		{"nor for a dead one", usual, "a s down, b w older", "start b; start a"},
		{"a disk crosses the link once", usual, "a w slot2, a w", "start a; a" + first},
		{"whichever slot has started", usual, "a w slot2 elsewhere, a w", "a" + first},
		{"unless that one hangs", usual, "a w hangs, a w slot2", "start a"},
		{"local copies start together", usual, "a here, a here slot2", "start a; start a"},

		{"a less busy node gets its chance", idleNode, "a w, b w, c w offered", "start a; start c; b" + left},
		{"of two full nodes, one makes room", situation{maxJobs: 2, otherNodes: []int{2}},
			"a w twin runs, b w alien runs, c w small release", "stop b; start c"},
		{"and the other waits for it", secondOfTwo, "a w twin runs, b w alien runs, c w small release", "c" + left},
		{"but not for long", secondOfTwo, "a w twin runs, b w alien runs, c w small release offered", "stop b; start c"},
		{"a blocked node releases its lease", idleNode, "a s stalls down handover", "evict a"},
		{"it waits for a busy node", busyNode, "a s down handover offered", "a" + left},
		{"but not for one that does nothing", idleNode, "a s down handover offered", "start a"},
	} {
		s := c.situation
		s.maxJobs = cmp.Or(s.maxJobs, 8)
		for _, r := range parseDemands(c.demands) {
			if r.phase == retrying {
				s.retrying = append(s.retrying, r)
			} else {
				s.demands = append(s.demands, r)
			}
		}
		if got := describeDecision(decide(s)); got != c.want {
			t.Errorf("%s: %s\n got %q\nwant %q", c.name, c.demands, got, c.want)
		}
	}
}

// Whatever the situation, repeated decisions stay within the memory, explain each wait and come to rest with a job running.
func TestDecisionsSettle(t *testing.T) {
	random := seeded.Rand(t)
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	for range 5000 {
		s := situation{maxJobs: 2 + random.IntN(4), inboundLimit: random.IntN(3) == 0}
		var items []string
		for i := range 1 + random.IntN(9) {
			phase := ""
			if i < s.maxJobs {
				phase = pick("", "runs", "runs", "stalls", "hangs", "writes")
			}
			items = append(items, fmt.Sprintln(i, pick("w", "s", "n", "w+s", "s+n", "here", "x down"), phase,
				pick("", "", "high", "low", "withdrawn"), pick("", "twin", "part", "alien", "small"), pick("", "release", "new"), pick("", "store2"),
				pick("", "", "", "half", "little")))
		}
		s.demands = parseDemands(strings.Join(items, ","))
		epoch := uint64(0)
		for step := 0; ; step++ {
			d := decide(s)
			slices.Reverse(s.demands)
			if !reflect.DeepEqual(d, decide(s)) || len(d.start)+len(d.waits) != count(s.demands, func(r *demand) bool { return !r.active() }) {
				t.Fatalf("%q: the decision depends on the order, or omits a replica: %s", items, describeDecision(d))
			}
			for _, r := range s.demands {
				if why := d.stop[r.key]; why != nil {
					r.phase, r.idle, r.epoch, r.evicted = waiting, 0, 0, why == errStalled
					r.storeBound, r.storeIdle, r.holdsPacks = false, 0, false
				}
			}
			for _, r := range d.start {
				epoch++
				r.phase, r.epoch, r.evicted = running, epoch, false
			}
			if jobs := count(s.demands, (*demand).active); jobs == 0 || jobs > s.maxJobs || step > 8 {
				t.Fatalf("%q: %d of %d jobs after step %d: %s", items, jobs, s.maxJobs, step, describeDecision(d))
			}
			if len(d.start)+len(d.stop) == 0 {
				break
			}
		}
	}
}

func TestJobsFollowTheMemory(t *testing.T) {
	for _, c := range []struct{ packs, spare, want int64 }{{16, 0, 2}, {40, 0, 4}, {40, 576, 13}, {4096, 0, mostJobs}} {
		if got := maxJobs(buffer.NewSpare(c.spare << 20).NewPool(c.packs << 20)); int64(got) != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
