// Package service holds the use cases behind every API. It reads from the replicated state and turns writes into
// commands. Defaults, permissions on sources and retries live here, so /v1 and ARM behave alike.
package service
