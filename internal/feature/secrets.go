package feature

// NewSecrets is the cluster version from which a recovery can replace all secrets, and keep the old CA for clients only.
const NewSecrets = 18
