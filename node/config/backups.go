package config

import (
	"path/filepath"
	"time"

	"loggia/internal/agefile"
)

// Backups configures scheduled backups of the cluster state. They are off without a destination.
type Backups struct {
	Directory string        `yaml:"directory"` // existing directory to write backups to
	S3        *S3           `yaml:"s3"`        // bucket and prefix to write backups to
	Interval  time.Duration `yaml:"interval"`  // time between backups; default 6h
	Keep      int           `yaml:"keep"`      // number of backups to keep; default 28

	Encryption *BackupEncryption `yaml:"encryption"` // encrypts the backups in the format of the age tool; default off

	encryptionIsBlank bool
}

// EncryptionIsBlank reports whether the configuration file has a destination, and the key encryption with nothing below it.
func (b Backups) EncryptionIsBlank() bool { return b.encryptionIsBlank }

// BackupEncryption names the keys that open scheduled backups. The node needs none of the private keys.
type BackupEncryption struct {
	Recipients []string `yaml:"recipients"` // age public keys (age1...); each of their private keys opens a backup
}

// Enabled reports whether a destination is set.
func (b Backups) Enabled() bool { return b.Directory != "" || b.S3 != nil }

func (b *Backups) complete() {
	if !b.Enabled() {
		return
	}
	if b.Interval == 0 {
		b.Interval = 6 * time.Hour
	}
	if b.Keep == 0 {
		b.Keep = 28
	}
	if b.S3 != nil && b.S3.Style == "" {
		b.S3.Style = "auto"
	}
}

func (b Backups) validate(dataDir string, bad func(string, string, ...any)) {
	if b == (Backups{}) {
		return
	}
	data, _ := filepath.Abs(dataDir)
	inData, err := filepath.Rel(data, b.Directory)
	switch {
	case (b.Directory == "") == (b.S3 == nil):
		bad("backups", "set either directory or s3")
		return
	case b.S3 != nil && (b.S3.Endpoint == "" || b.S3.Bucket == ""):
		bad("backups.s3", "endpoint and bucket are required")
	case b.S3 != nil && b.S3.Quota != 0:
		bad("backups.s3.quota", "applies only to stores; use backups.keep")
	case b.S3 == nil && (!filepath.IsAbs(b.Directory) || err == nil && filepath.IsLocal(inData)):
		bad("backups.directory", "%q: must be an absolute path outside the data directory", b.Directory)
	}
	if b.S3 != nil {
		b.S3.validateEncryption("backups.s3", bad)
	}
	if b.Encryption != nil {
		if _, err := agefile.ParseRecipients(b.Encryption.Recipients); err != nil {
			bad("backups.encryption.recipients", "%v", err)
		}
	}
	if b.Interval < time.Second {
		bad("backups.interval", "%v: must be at least 1s", b.Interval)
	}
	if b.Keep < 1 {
		bad("backups.keep", "%d: must be at least 1", b.Keep)
	}
}
