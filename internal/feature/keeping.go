package feature

// UploadReadBacks is the cluster version from which a disk that reuses stored data is read back if only one store holds it.
const UploadReadBacks = 20

// RetentionSparesUse is the cluster version from which every retention policy spares the versions that are current on
// their subscription's hosts or served over NBD.
const RetentionSparesUse = 20

// RetentionKeepsArrivals is the cluster version from which retention does not undo a publish or a restore.
const RetentionKeepsArrivals = 20

// KeylessReplicas means that a replica whose region cannot unwrap its key does not justify dropping another copy.
const KeylessReplicas = 20

// FailedReadBacks means that a read-back that fails keeps the copies whose sweep waits for it, so that the sweep can go ahead.
const FailedReadBacks = 20
