// Package login logs a user in at an external OpenID Connect provider and returns the ID token.
package login
