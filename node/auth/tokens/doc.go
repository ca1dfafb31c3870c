// Package tokens issues and verifies credentials: Loggia's own JWTs, client secrets, client assertions, and the ID
// tokens of external OIDC providers.
package tokens
