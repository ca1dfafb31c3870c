package budget

import "os"

// The defaults of a node's memory settings, in bytes.
const (
	NodeLimit     = Usual - Code
	NodeBuffers   = 80 << 20
	NodeReadCache = 32 << 20
)

// NodeSettings is the input of ForNode. Sizes are in bytes.
type NodeSettings struct {
	Memory    int64 // the most that the process may use: memory.limit if it is set, and otherwise ProcessMemory
	Buffers   int64 // memory.buffers
	ReadCache int64 // memory.read_cache
	Cores     int
}

// Node is the table of a node's limits. Fields of type int64 are bytes. Memory is allocated only while it is used, and
// each row is a ceiling for one kind of work, so the rows add up to more than the node's limit.
type Node struct {
	// The pools that divide memory.buffers: packs being filled, reads from stores, and arriving frames.
	Packs, Reads, Scratch int64
	CodecWorkers          int // compress or decompress frames at once

	ReadCache    int64
	RemoteChunks int // chunks from other regions that the read cache can find again, at about 70 bytes each

	// ReadAhead is divided among the file downloads, and again among the pulls, for reads beyond their smallest ones.
	ReadAhead int64
	// Responses is how many requests of pulls are served at once. Each holds a frame while it waits for its client.
	Responses int

	FileBlocks   int64 // all blocks of file downloads, except those of the smallest size
	Downloads    int   // open file downloads
	FileEncoders int   // compress blocks with zstd at once

	// Imports is the pool of all imports. It is separate from the other pools, because an import waits for its own upload
	// and must not hold the buffers that the upload needs. Workers that do not fit into it need spare memory.
	Imports       int64
	ImportWorkers int // the most for one import

	Templates      int64 // evaluations of templates; the largest one needs 176 MiB
	TemplateBodies int64 // their request bodies
}

// ForNode computes the limits of a node.
func ForNode(s NodeSettings) Node {
	const kib, mib = 1 << 10, 1 << 20
	packs := s.Buffers / 2
	reads := s.Buffers * 3 / 10
	blocks := max(within(s.Memory/3, 32*mib, 64*mib), s.Memory/7)
	templates := within(s.Memory, 160*mib, Usual) / 4 * 5
	return Node{
		Packs:        packs,
		Reads:        reads,
		Scratch:      s.Buffers - packs - reads,
		CodecWorkers: max(2, min(s.Cores, int(s.Buffers/(5*mib)))),

		ReadCache:    s.ReadCache,
		RemoteChunks: int(within(s.Memory/(2*kib), 1<<16, 1<<22)),

		ReadAhead: min(blocks/2, max(32*mib, int64(s.Cores)*4*mib)),
		Responses: int(within(blocks/(512*kib), 192, 4096)),

		FileBlocks:   blocks,
		Downloads:    int(within(s.Memory/(256*kib), 2048, 16384)),
		FileEncoders: int(within(blocks/(8*mib), 1, int64(s.Cores))),

		Imports:       32 * mib,
		ImportWorkers: max(2, min(s.Cores*3/4, 2+int(Spare(s.Memory)/(32*mib)))),

		Templates:      templates,
		TemplateBodies: templates / 5,
	}
}

// UsualNode returns the limits of a node with the default settings, 256 MiB and 2 cores.
func UsualNode() Node {
	return ForNode(NodeSettings{Memory: Usual, Buffers: NodeBuffers, ReadCache: NodeReadCache, Cores: 2})
}

// ProcessMemory returns the most that this process may use according to its environment, its cgroup and the machine.
func ProcessMemory() int64 { return clientMemory(os.DirFS("/")) }

func within(n, least, most int64) int64 { return max(least, min(n, most)) }
