package v1

// SeedHeader, in a request for frames, says that the client accepts deltas (docs/reference/formats/delta.md). Its value is the root
// of the client's seed in hexadecimal, or all zeros if that is unknown.
const SeedHeader = "Loggia-Seed"
