// Package codec compresses frames and decompresses them within limits. Other packages use compression libraries only
// through it and its subpackages.
package codec
