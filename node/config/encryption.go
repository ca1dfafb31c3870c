package config

import (
	"net/url"
	"time"

	"loggia/internal/lazyregexp"
	"loggia/internal/outgoing"
)

// Encryption configures the provider that wraps the data keys of encrypted versions in this region.
type Encryption struct {
	KeyFile  string        `yaml:"key_file"`  // file with the region's keys; for new sets, it must be outside the data directory
	CacheTTL time.Duration `yaml:"cache_ttl"` // how long an unwrapped data key is used before it is unwrapped again; default 5m
	Vault    Vault         `yaml:"vault"`     // use Vault's transit engine instead of the key file

	allowKeyInData bool
}

// AllowKeyInDataDirectory is for a development cluster, whose keys, state and stores are all in one directory anyway.
func (e *Encryption) AllowKeyInDataDirectory() { e.allowKeyInData = true }

// AllowsKeyInDataDirectory reports whether AllowKeyInDataDirectory was called.
func (e Encryption) AllowsKeyInDataDirectory() bool { return e.allowKeyInData }

// Vault is the connection to a HashiCorp Vault server.
type Vault struct {
	Address   string `yaml:"address"`    // https://host:port of the Vault server
	TokenFile string `yaml:"token_file"` // file with the Vault token; read for every request
	CAFile    string `yaml:"ca_file"`    // PEM certificates to trust instead of the system's
	Mount     string `yaml:"mount"`      // path of the transit engine; default transit
	Namespace string `yaml:"namespace"`  // Vault Enterprise namespace
	KeyPrefix string `yaml:"key_prefix"` // prepended to key names; {tenant} is replaced by the tenant's id
	Insecure  bool   `yaml:"insecure"`   // allow an http:// address
	Proxy     string `yaml:"proxy"`      // proxy for Vault: http://[user:password@]host:port; default none
}

var keyPrefix = lazyregexp.New(`^([\w-]|\{tenant}){0,64}$`)

func (e *Encryption) validate(bad func(string, string, ...any)) {
	if e.CacheTTL != 0 && e.CacheTTL < time.Second {
		bad("encryption.cache_ttl", "%v: must be at least 1s", e.CacheTTL)
	}
	v := e.Vault
	if v == (Vault{}) {
		return
	}
	u, err := url.Parse(v.Address)
	if err != nil || u.Host == "" || u.User != nil || u.Scheme != "https" && (u.Scheme != "http" || !v.Insecure) {
		bad("encryption.vault.address", "must be https://HOST[:PORT]; http:// needs insecure: true")
	}
	if v.TokenFile == "" {
		bad("encryption.vault.token_file", "must name a file that holds a Vault token")
	}
	if _, err := outgoing.ParseProxy(v.Proxy, nil); err != nil {
		bad("encryption.vault", "%v", err)
	}
	if !keyPrefix().MatchString(v.KeyPrefix) {
		bad("encryption.vault.key_prefix", "%.80q: must be at most 64 letters, digits, '_', '-' and {tenant}", v.KeyPrefix)
	}
}
